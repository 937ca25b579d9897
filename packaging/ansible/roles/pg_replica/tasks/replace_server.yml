---
- name: Replace the programs of PostgreSQL
  become: true
  become_user: root
  block:
    # Commits may wait for the only standby, so that one runs until its restart.
    - name: Stop PostgreSQL
      ansible.builtin.systemd:
        name: "{{ __pg_replica_service }}"
        state: stopped
      when: __pg_replica_data_nodes | length != 2

    - name: Install the packages, and start the server even if that fails # noqa: ignore-errors
      ansible.builtin.import_tasks: packages.yml
      ignore_errors: true

    - name: Start PostgreSQL with its new programs
      ansible.builtin.systemd:
        name: "{{ __pg_replica_service }}"
        state: restarted
      register: __pg_replica_new_start
      ignore_errors: true

    - name: Stop if the server has not started
      ansible.builtin.fail:
        msg: "{{ __pg_replica_new_start.msg | trim }} The server's log says why."
      when: __pg_replica_new_start is failed

    - name: Stop if a package was not installed
      ansible.builtin.fail:
        msg: apt has failed, so the upgrade ends at this host. The next run goes on from here.
      when: __pg_replica_apt is failed or __pg_replica_dpkg is failed
