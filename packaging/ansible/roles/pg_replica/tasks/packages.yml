---
# Without policy_rc_d, Debian's packages would stop and start servers.
- name: Install packages from the repositories
  ansible.builtin.apt:
    name: "{{ __pg_replica_packages }}"
    policy_rc_d: 101
  register: __pg_replica_apt
  when: not ansible_check_mode and __pg_replica_plan.stdout is defined

- name: Install the package file
  ansible.builtin.apt:
    deb: "{{ __pg_replica_deb }}"
    policy_rc_d: 101
  register: __pg_replica_dpkg
  when:
    - pg_replica_deb | length > 0 and __pg_replica_apt is not failed
    - not (ansible_check_mode and __pg_replica_copy is changed)
