---
- name: Ask apt what it would install
  ansible.builtin.apt:
    name: "{{ __pg_replica_packages }}"
  check_mode: true
  register: __pg_replica_plan
  changed_when: ansible_check_mode and __pg_replica_plan is changed
  # With --check, the package lists may be missing or old.
  ignore_errors: "{{ ansible_check_mode }}"

- name: Copy the package file
  ansible.builtin.copy:
    src: "{{ pg_replica_deb }}"
    dest: "{{ __pg_replica_deb }}"
    mode: "0644"
  register: __pg_replica_copy
  when: pg_replica_deb | length > 0

# A running server may be unable to load the libraries of another minor release, such as PL/pgSQL.
- name: Install the packages, unless they replace PostgreSQL itself
  ansible.builtin.import_tasks: packages.yml
  when: not __pg_replica_is_outdated

- name: Start PostgreSQL
  ansible.builtin.systemd:
    name: "{{ __pg_replica_service }}"
    state: started
  register: __pg_replica_start
  # The run fails at its end, when the other nodes have their settings.
  ignore_errors: true

# "systemctl reload postgresql" needs it. The module would also start the other instances of this host.
- name: Start the unit that stands for all instances # noqa: command-instead-of-module
  ansible.builtin.shell: systemctl is-active postgresql || systemctl start --job-mode=ignore-dependencies postgresql
  register: __pg_replica_unit
  changed_when: __pg_replica_unit.stdout != 'active' and __pg_replica_unit.rc == 0
  # An administrator may have masked it.
  failed_when: false
  when: not ansible_check_mode
