---
# ansible-playbook -i inventory.yml cluster.yml; docs/ansible.md has an inventory.
- name: Run a pg_replica cluster
  hosts: "{{ pg_replica_group | default('pg_replica') }}"
  gather_facts: false
  vars:
    ansible_pipelining: true
  roles:
    - pg_replica
