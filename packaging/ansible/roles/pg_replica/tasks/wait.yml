---
# Waits for a primary and for all standbys to stream, or for the column of state.sql that __pg_replica_awaited names.
- name: Wait for the nodes
  community.postgresql.postgresql_query:
    query: "{{ lookup('ansible.builtin.file', 'state.sql') }}"
    named_args:
      nodes: "{{ __pg_replica_nodes | map(attribute='name') | join(',') }}"
  register: __pg_replica_look
  until: __pg_replica_look.query_result[0][__pg_replica_awaited | default('is_ready')] | default(false)
  retries: "{{ 15 if __pg_replica_absent else pg_replica_timeout | int // 2 + 1 }}"
  delay: 2
