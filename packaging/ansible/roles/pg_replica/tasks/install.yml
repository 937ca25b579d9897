---
# Without policy_rc_d, an upgrade of Debian's PostgreSQL package would restart all servers at once.
- name: Install packages from the repositories
  vars:
    __pg_replica_package: postgresql-{{ pg_replica_postgresql_version }}{{ '' if pg_replica_deb else '-pg-replica' }}
  ansible.builtin.apt:
    # Without pipelining, Ansible needs acl to run a module as postgres.
    name: "{{ ['acl', 'python3-psycopg2', __pg_replica_package] + pg_replica_packages }}"
    cache_valid_time: 3600
    policy_rc_d: 101

- name: Copy the package file
  ansible.builtin.copy:
    src: "{{ pg_replica_deb }}"
    dest: /var/cache/postgresql-{{ pg_replica_postgresql_version }}-pg-replica.deb
    mode: "0644"
  register: __pg_replica_copy
  when: pg_replica_deb | length > 0

- name: Install the package file
  ansible.builtin.apt:
    deb: /var/cache/postgresql-{{ pg_replica_postgresql_version }}-pg-replica.deb
    policy_rc_d: 101
  when: pg_replica_deb | length > 0 and not (ansible_check_mode and __pg_replica_copy is changed)

- name: Start PostgreSQL
  ansible.builtin.systemd:
    name: "{{ __pg_replica_service }}"
    state: started
