---
# All hosts go through this file together, once for each host that is upgraded: __pg_replica_turn.
- name: Let load balancers notice the node that has restarted last
  ansible.builtin.wait_for:
    timeout: 10
  when: inventory_hostname == __pg_replica_turn

- name: Move the primary away
  when: inventory_hostname == __pg_replica_turn and __pg_replica_state.state == 'primary'
  block:
    - name: Call failover()
      community.postgresql.postgresql_query:
        query: SELECT pg_replica.failover()
        autocommit: true
      changed_when: true

    - name: Wait until the former primary streams
      community.postgresql.postgresql_query:
        query: SELECT FROM pg_replica.status() WHERE state = 'streaming'
      register: __pg_replica_streams
      until: __pg_replica_streams.rowcount | default(0) == 1
      retries: "{{ pg_replica_timeout | int // 2 + 1 }}"
      delay: 2

- name: Upgrade the host
  ansible.builtin.import_tasks: replace_server.yml
  when: inventory_hostname == __pg_replica_turn

- name: Wait for the upgraded node
  ansible.builtin.import_tasks: wait.yml
