# shellcheck shell=bash
# Part of ./dev: the Ansible role in packaging/ansible.

# Debian's package "ansible" has the collection community.postgresql.
need_ansible() { has ansible-community || install_packages --no-install-recommends ansible; }

ansible_lint() {
    need_ansible
    has ansible-lint || install_packages --no-install-recommends ansible-lint
    # Ansible refuses a locale without UTF-8, and non-blocking input or output.
    (cd packaging/ansible && LC_ALL=C.UTF-8 XDG_CACHE_HOME=$BUILD/ansible-lint \
        nice ansible-lint --offline --strict --profile production cluster.yml roles/pg_replica </dev/null 2>&1 | cat)
}

# Ansible for AnsibleTest, and in build/ansible-hosts the packages for its hosts. This machine gets no SSH server.
fetch_for_ansible_hosts() {
    local into=$BUILD/ansible-hosts
    (need_ansible) || return 1
    [ ! -d "$into" ] || return 0
    say "fetching an SSH server and sudo for a test"
    mkdir -p "$into.new/partial" && update_package_lists &&
        apt-get install -qq -y --no-install-recommends --download-only --reinstall -o Dir::Cache::archives="$into.new" \
            acl openssh-server python3-apt python3-psycopg2 sudo >&2 &&
        mv "$into.new" "$into"
}
