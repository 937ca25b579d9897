---
# The founder's own rules are not copied. check() would tell that only some seconds after a start or a reload.
- name: Read the rules of pg_hba.conf
  community.postgresql.postgresql_query:
    query: "{{ lookup('ansible.builtin.file', 'rules.sql') }}"
  register: __pg_replica_rules

- name: Check that a failover would lock no client out
  ansible.builtin.assert:
    that: >-
      __pg_replica_managed | map('extract', hostvars, ['__pg_replica_rules', 'query_result', 0, 'hash'])
      | select | unique | list | length <= 1
    fail_msg: >-
      pg_hba.conf differs, so the nodes do not let the same clients in. A superuser's pg_replica.check() shows the
      rules. Move them from the files into pg_replica_hba, or name pg_hba.conf in pg_replica.expected_differences.
    quiet: true
