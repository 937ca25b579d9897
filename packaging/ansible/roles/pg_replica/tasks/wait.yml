---
- name: Wait for a primary, and for all standbys to stream
  community.postgresql.postgresql_query:
    query: "{{ lookup('ansible.builtin.file', 'state.sql') }}"
    named_args:
      nodes: "{{ __pg_replica_nodes | map(attribute='name') | join(',') }}"
  register: __pg_replica_look
  until: __pg_replica_look.query_result[0].is_ready | default(false)
  retries: "{{ pg_replica_timeout | int // 2 + 1 }}"
  delay: 2
