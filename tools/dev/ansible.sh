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

# Ansible for the role's tests, and in build/ansible-hosts their hosts' packages. This machine gets no SSH server.
fetch_for_ansible_hosts() {
    local into=$BUILD/ansible-hosts
    (need_ansible) || return 1
    fetch_minor_releases || say "NOT TESTED: a minor upgrade, because apt does not offer two minor releases"
    [ ! -d "$into" ] || return 0
    say "fetching an SSH server and sudo for a test"
    mkdir -p "$into.new/partial" && update_package_lists &&
        apt-get install -qq -y --no-install-recommends --download-only --reinstall -o Dir::Cache::archives="$into.new" \
            acl openssh-server python3-apt python3-psycopg2 sudo >&2 &&
        mv "$into.new" "$into"
}

# In build/minor-releases, an apt repository with the oldest and the newest minor release that Debian has.
fetch_minor_releases() (
    into=$BUILD/minor-releases
    [ ! -d "$into" ] || return 0
    say "fetching two minor releases of PostgreSQL for a test"
    rm -rf "$into.new" && mkdir -p "$into.new" && cd "$into.new" && update_package_lists || return 1
    apt-cache madison "postgresql-$OWN" | awk '/Packages$/ { print $3 }' | sort -uV | sed -n '1p; $p' >versions
    [ "$(cut -d- -f1 versions | uniq | wc -l)" = 2 ] || return 1
    xargs -a versions -I{} apt-get download -qq -o APT::Sandbox::User=root "postgresql-$OWN={}" >&2 &&
        dpkg-scanpackages --multiversion . >Packages 2>/dev/null && mv "$into.new" "$into"
)
