# shellcheck shell=bash disable=SC2015,SC2034,SC2153 # "A && B || refuse" is meant; "steps" shares the variables.
# Steps of pg_replica_upgrade before anything stops: what would fail later is refused, and the new cluster is made.

# $1 a query that finds obstacles, $2 what to say with them.
refuse_any() {
    local found
    found=$(ask "select string_agg(obstacle, ', ') from ($1) found (obstacle)")
    [ -z "$found" ] || refuse "${2//%/$found}"
}

look_at_cluster() {
    refuse_any "select node from pg_replica.members() where state = 'witness'" "% is a witness; $BY_HAND"
    refuse_any "select node || ' is ' || state from pg_replica.members() where state not in ('primary', 'streaming')" \
        "all nodes have to stream from the primary, but %"
    refuse_any "select node from pg_replica.members() where pg_current_wal_flush_lsn() - replayed_lsn > 2 ^ 28" \
        "replay on % is more than 256 MB behind. Wait until it has caught up"
    refuse_any "select 'paused' from pg_replica.status() where paused" "failover is %. Call pg_replica.resume() first"
    refuse_any "select gid from pg_prepared_xacts" "prepared transactions cannot be upgraded: %. End them first"
}

# The first start of the new version resets them, as every start of a node does. Empty ones can get rows until then.
look_at_unlogged() {
    local database found=''
    while IFS= read -rd '' database; do
        found+=$(PGDATABASE=$database ask "select ' ' || string_agg(oid::regclass::text, ', ' order by relname)
            || ' in ' || current_database() || '.' from pg_class where relpersistence = 'u' and relkind in ('r', 'S')
            and current_setting('pg_replica.allow_unlogged', true) is distinct from 'on'")
    done < <(sql -0 -c 'select datname from pg_database where datallowconn')
    [ -z "$found" ] || refuse "the upgrade would empty or reset these unlogged tables and sequences:$found" \
        "Make them logged: see \"Unlogged tables\" in differences.md. Or turn pg_replica.allow_unlogged on"
}

look_at_server() {
    local copied="^$OLD_CONFIG/[^/]*[.]conf$|/postgresql.auto.conf$"
    refuse_any "select '$OLD/$NAME' where current_setting('shared_preload_libraries') !~ '\\mpg_replica\\M'" \
        "% is no node of pg_replica. Upgrade it with pg_upgradecluster"
    refuse_any "select '$OLD/$NAME' where current_setting('pg_replica.witness')::bool" "% is a witness; $BY_HAND"
    refuse_any "select current_user::text where to_regrole(quote_ident(current_user))::oid <> 10" \
        "the role % has to be the superuser that initdb made; $BY_HAND"
    refuse_any "select 'postgres' where not exists (select from pg_extension where extname = 'pg_replica')" \
        "run CREATE EXTENSION pg_replica in the database %, on the primary"
    refuse_any "select name from pg_settings where name = 'pg_replica.other_cluster' and setting <> ''" \
        "% is set, and another site cannot follow an upgrade. Reset it, and clone that site afterwards"
    refuse_any "select name from pg_settings where name = 'pg_replica.conninfo_options' and setting ~ 'password'" \
        "% has a password, which this command would show in the list of processes; $BY_HAND"
    refuse_any "select name from pg_settings where (name ~ '^ssl_.*_(file|dir)$' and current_setting('ssl')::bool
            or name ~ '^(hba_file|ident_file|pg_replica.(secret_|pass)file)$')
        and (setting ~ '^[^/]' or starts_with(setting, current_setting('data_directory') || '/'))
        and setting !~ '$copied' union select sourcefile from pg_file_settings
        where starts_with(sourcefile, current_setting('data_directory') || '/') and sourcefile !~ '$copied'" \
        "%: this file in the old data directory would be lost. Move it out"
    refuse_any "select slot_name::text from pg_replication_slots where slot_type = 'logical'" \
        "logical replication slots would be lost: %. Drop them, and make them anew after the upgrade"
    refuse_any "select subname || ' in ' || datname from pg_subscription join pg_database d on d.oid = subdbid
        where $OLD < 17" \
        "subscriptions would lose their tables and their position: %. Drop them, and make them anew after the upgrade"
    refuse_any "select 'paused' where case when pg_is_in_recovery() then pg_is_wal_replay_paused() end" \
        "replay is % here. Call pg_wal_replay_resume()"
    refuse_any "select 'fenced' where current_setting('in_hot_standby')::bool <> pg_is_in_recovery()" \
        "this primary is %. pg_replica.members() says why"
}

# The old data directory is given up, and in a container it is renamed. So the new version must need nothing in it.
look_at_old_directory() {
    local link others paths path name file
    for link in "$OLD_DATA"/pg_tblspc/*; do
        [[ ! -L $link ]] || ! { is_inside "$link" "$OLD_DATA" || is_inside "$link" "$OLD_FILES"; } ||
            refuse "the tablespace $(realpath "$link") is inside a directory of $OLD/$NAME." \
                "Stop this node, move the tablespace out, and point the link $link to it"
    done
    others=$(operators_files "$OLD_DATA")
    [ -n "$others" ] || return 0
    paths=$(paths_in_settings)
    while IFS=$'\t' read -r path name; do
        # The server makes its log directory itself.
        [ "$name" != log_directory ] || continue
        [[ $path = "$OLD_DATA"/* ]] || is_inside "$path" "$OLD_DATA" || continue
        while read -r file; do
            ! is_inside "$path" "$file" || refuse "$name uses $file, in the old data directory. Move that out"
        done <<<"$others"
    done <<<"$paths"
    say "not copied to the new data directory: ${others//$'\n'/, }"
}

# The setting need not list the nodes that have joined or moved later; the second line of this file does. This node
# comes first, since the first one in the primary's list founds the new cluster.
find_nodes() {
    local known name entry
    known=$({
        sed -n 2p "$OLD_STATE/nodes" 2>/dev/null | grep . || true
        ask 'show pg_replica.nodes'
    } | tr , '\n' | tr -d ' \t')
    NODES='' PEERS='' STANDBYS=''
    for name in $(ask "select node from pg_replica.members() order by node <> '$NODE', node"); do
        entry=$(grep -m 1 "^$name=" <<<"$known") || refuse "the address of the node $name is not known here"
        NODES+=${NODES:+,}$entry entry=${entry#*=}
        [ "$name" = "$NODE" ] || PEERS+=${PEERS:+ }${entry%/*} STANDBYS+=${STANDBYS:+,}$name
    done
}

# The servers that the steps start run without pg_replica, so TLS has what it gives a node by default. The logins to
# them get the nodes' default options (extension/src/remote/conninfo.c).
note_tls() {
    TLS=''
    [ "$(ask 'show ssl')" = on ] || return 0
    TLS='-c ssl=on'
    if [ "$(ask 'show ssl_cert_file')" -ef "$OLD_STATE/tls.pem" ]; then
        install -m 600 "$OLD_STATE/tls.pem" tls.pem
        TLS+=" -c ssl_cert_file='$WORK/tls.pem' -c ssl_key_file='$WORK/tls.pem'"
    fi
    [[ $OPTIONS =~ sslmode|sslrootcert=system|gssencmode=require ]] ||
        OPTIONS="sslmode=require sslrootcert=/dev/null/none ${PASSFILE:+channel_binding=require} $OPTIONS"
}

note_facts() {
    local name
    NODE=$(ask 'show pg_replica.node_name') ROLE=$(ask 'show pg_replica.replication_user')
    PASSFILE=$(ask 'show pg_replica.passfile') OPTIONS=$(ask 'show pg_replica.conninfo_options')
    WAL_LEVEL=$(ask 'show wal_level') OLD_STATE=$(ask 'show pg_replica.state_dir')
    LIBRARIES=$(ask "select string_agg(trim(name), ',') from string_to_table(
        current_setting('shared_preload_libraries'), ',') name where name !~ '\\mpg_replica\\M'")
    find_nodes
    NEW_WAL=''
    [ ! -L "$OLD_DATA/pg_wal" ] ||
        NEW_WAL=$(realpath "$OLD_DATA/pg_wal" | sed -E "s,/$OLD(/|\$),/$NEW\1,; t; s,\$,-$NEW,")
    for name in "$NEW_CONFIG" "$NEW_DATA" "$NEW_FILES" "$NEW_WAL" "$OLD_DATA"/pg_tblspc/*/PG_"$NEW"_*; do
        is_empty "$name" ||
            refuse "$name is in the way. Remove it if it is unused; on Debian: pg_dropcluster --stop $NEW $NAME"
    done
    make_marked "$WORK" 700
    cd "$WORK" || exit 1
    note_tls
    for name in PGHOST PGPORT NODE ROLE PASSFILE OPTIONS TLS WAL_LEVEL OLD_STATE LIBRARIES PEERS STANDBYS NODES \
        NEW_WAL; do
        printf 'export %s=%q\n' "$name" "${!name}"
    done | put facts
}

ENABLE_CHECKSUMS="Its tables would be unreadable. Stop it, and run pg_checksums --enable there"
has_checksums() { [ "$(control "$1" "$2" 'Data page checksum version')" != 0 ]; }

# Each standby gets the primary's control file, which says whether its pages have checksums.
compare_checksums() {
    local address own query="select pg_is_in_recovery(), current_setting('data_checksums')"
    own=$(ask "$query")
    for address in $PEERS; do
        case "$own $(peer "$address" -c "$query" 2>/dev/null)" in
            'f|on t|off') refuse "the primary has data checksums, and $address has none. $ENABLE_CHECKSUMS" ;;
            't|off f|on') refuse "the primary has data checksums, and this standby has none. $ENABLE_CHECKSUMS" ;;
            't|on f|off') say "this standby will lose its data checksums, because the primary has none" ;;
        esac
    done
}

segment_size() { echo "--wal-segsize=$(($(control "$OLD_BIN" "$OLD_DATA" 'Bytes per WAL segment') >> 20))"; }

# As the old one was made.
make_data_directory() {
    local options=(--no-sync --auth=reject -U "$PGUSER" "$(segment_size)")
    if has_checksums "$OLD_BIN" "$OLD_DATA"; then
        options+=(--data-checksums)
    elif [ "$NEW" -ge 18 ]; then
        options+=(--no-data-checksums)
    fi
    [ "$(stat -Lc %a "$OLD_DATA")" != 750 ] || options+=(--allow-group-access)
    # initdb takes no directory that has the mark in it.
    "$NEW_BIN/initdb" "${options[@]}" -D fresh >initdb.log 2>&1 || refuse "initdb: $(tail -n 3 initdb.log)"
    remove_each "$WORK"/fresh/{postgresql,pg_hba,pg_ident}.conf
    make_marked "$NEW_DATA" "$(stat -c %a fresh)"
    if [ -n "$NEW_WAL" ]; then
        ln -s "$NEW_WAL" "$NEW_DATA/pg_wal"
        install -d -m "$(stat -c %a fresh)" "$NEW_WAL"
        mv fresh/pg_wal/* "$NEW_WAL"
        remove "$WORK/fresh/pg_wal"
    fi
    mv fresh/* "$NEW_DATA"
    ln "$OLD_DATA/PG_VERSION" "$NEW_DATA/$SERVING.link" && remove "$NEW_DATA/$SERVING.link" ||
        refuse "$NEW_DATA is not on the file system of $OLD_DATA, so no files can be linked; $BY_HAND"
    [ -z "$NEW_WAL" ] || [ "$(stat -c %d "$NEW_WAL")" = "$(stat -Lc %d "$OLD_DATA/pg_wal")" ] ||
        refuse "$NEW_WAL is not on the file system of the old pg_wal; $BY_HAND"
}

# The catalogs are there three times at most: in the new data directory, in the archive, and in pg_upgrade's dump.
look_at_room() {
    local needed free
    needed=$(find -L "$OLD_DATA"/{base,global,pg_xact,pg_multixact,pg_tblspc/*/PG_"$OLD"_*} \
        -type f -regextype posix-extended \
        ! -regex '.*/(base|PG_[^/]*)/[0-9]+/([0-9]{6,}|[2-9][0-9]{4}|1[7-9][0-9]{3}|2613)([._].*)?' -printf '%k\n' \
        2>/dev/null | awk '{ kb += $1 } END { printf "%d", 3 * kb / 1024 + 128 }') || true
    free=$(df -m --output=avail "$NEW_DATA" | tail -n 1)
    [ "$free" -ge "$needed" ] ||
        refuse "the file system of $NEW_DATA has $((free)) MB free, and about $needed MB are needed"
}

copy_settings_in_data() {
    find "$OLD_DATA/" -maxdepth 1 -name '*.conf' ! -name postgresql.auto.conf -exec cp -pt "$NEW_DATA" {} +
}

# A file that is a link becomes one of its own, so the old version's stays as it is.
rewrite_paths() {
    find "$NEW_CONFIG" "$NEW_DATA/postgresql.auto.conf" -name '*.conf' -xtype f -exec sed -Ei \
        -e "s,$OLD_CONFIG([^[:alnum:]._-]|\$),$NEW_CONFIG\\1,g; s,$OLD_FILES/,$NEW_FILES/,g" \
        -e "/^\\s*(cluster_name|external_pid_file)\\b/s,\\b$OLD([/-]),$NEW\\1," {} +
}

# Prints a statement that does the same to the values of set(), which the nodes would write into the files again.
rewrite_shared_paths() {
    [ "$PLATFORM" = container ] || paste -sd' ' <<SQL
update pg_user_mapping set umoptions[1] = regexp_replace(replace(regexp_replace(umoptions[1],
    '$OLD_CONFIG(?![[:alnum:]._-])', '$NEW_CONFIG', 'g'), '$OLD_FILES/', '$NEW_FILES/'),
    '(?<="name": "cluster_name", "node": "[^"]*", "value": "[^"]*)[[:<:]]$OLD(?=[/-])', '$NEW', 'g')
where umuser = 0 and umserver = (select oid from pg_foreign_server where srvname = 'pg_replica_settings')
SQL
}

copy_configuration() {
    sed -E '/^(synchronous_standby_names|pg_replica\.(sync_generation|state_dir|nodes)|primary_conninfo) /d' \
        "$OLD_DATA/postgresql.auto.conf" >"$NEW_DATA/postgresql.auto.conf"
    copy_settings
    echo "pg_replica.state_dir = '$NEW_FILES/state'" >>"$NEW_DATA/postgresql.auto.conf"
    [ "$("$NEW_BIN/postgres" -D "$NEW_CONFIG" -C data_directory 2>settings.log)" = "$NEW_DATA" ] &&
        "$NEW_BIN/postgres" -D "$NEW_CONFIG" -c "shared_preload_libraries=$LIBRARIES" -C shared_memory_size \
            &>settings.log || refuse "PostgreSQL $NEW does not start with these settings: $(cat settings.log)"
    make_marked "$NEW_FILES" 700
    mkdir -m 700 "$NEW_FILES/state"
    entries "$OLD_FILES" -xtype f -exec cp -pt "$NEW_FILES" {} +
}

pg_upgrade() {
    local old='-c archive_mode=off'
    [ ! -e old.conf ] || old+=" -c config_file=$WORK/old.conf"
    "$NEW_BIN/pg_upgrade" -b "$OLD_BIN" -d "$OLD_CONFIG" -B "$NEW_BIN" -D "$NEW_CONFIG" --link -j "$(nproc)" \
        -o "$old" -O '-c allow_system_table_mods=on -c archive_mode=off' "$@" &>pg_upgrade.log 9>&- ||
        refuse "pg_upgrade: $(
            grep -v ' ok *$' pg_upgrade.log | tail -n 15
            cat "$NEW_DATA"/pg_upgrade_output.d/*/*.txt 2>/dev/null
        )"
}

# Starts an empty server of the new version with this node's configuration, and the options $1.
start_scratch() {
    "$NEW_BIN/pg_ctl" -s -D scratch -l scratch.log start -o "-c config_file='$NEW_CONFIG/postgresql.conf' \
        -c data_directory='$WORK/scratch' -c external_pid_file='$WORK/pid' -c cluster_name=$SERVING \
        -c shared_preload_libraries='$LIBRARIES' -c listen_addresses= -k '$WORK' -p $PGPORT -c shared_buffers=32MB \
        -c huge_pages=off -c fsync=off -c archive_mode=off -c synchronous_standby_names= -c logging_collector=off \
        -c log_destination=stderr -c default_tablespace= $1" 9>&- ||
        refuse "PostgreSQL $NEW does not start with these settings: $(tail -n 5 scratch.log)"
}

# Makes the whole schema in the new version. That finds an extension or a locale that this host lacks, and a view that
# the new version cannot make, which pg_upgrade --check does not notice. As in pg_upgrade, each extension keeps its
# version and its objects.
rehearse() {
    local status=0 available missing
    "$NEW_BIN/initdb" --no-sync --auth=trust -U "$PGUSER" "$(segment_size)" --locale=C \
        --encoding="$(ask 'show server_encoding')" -D scratch >/dev/null
    put_mark "$WORK/scratch"
    cp "$NEW_DATA/postgresql.auto.conf" scratch
    # The node's pg_hba.conf has to load, but may ask for a password that this server does not have.
    start_scratch "-c hba_file='$("$NEW_BIN/postgres" -D "$NEW_CONFIG" -C hba_file)'"
    "$NEW_BIN/pg_ctl" -s -D scratch -m fast stop
    start_scratch "-b -c hba_file='$WORK/scratch/pg_hba.conf' -c allow_system_table_mods=on \
        -c max_logical_replication_workers=0 -c max_slot_wal_keep_size=-1"
    available=$(sql -h "$WORK" -c 'select name from pg_available_extensions')
    : >schema.log
    # A database that was once named postgres or template1 has an OID that is in use here.
    "$NEW_BIN/pg_dumpall" -w --binary-upgrade --schema-only --no-tablespaces --no-role-passwords 2>>schema.log |
        sed -e '/^CREATE UNLOGGED TABLE /w emptied' -e '/^CREATE DATABASE /s/ OID = [0-9]* / /' \
            -e '/^SELECT pg_catalog.binary_upgrade_create_empty_extension(/w extensions' 2>/dev/null |
        PGOPTIONS='-c default_transaction_read_only=off' sql -h "$WORK" >/dev/null 2>>schema.log || status=$?
    "$NEW_BIN/pg_ctl" -s -D scratch -m immediate stop
    remove "$WORK/scratch"
    # Minor releases have added this option to each new column, in all major versions at the same time.
    ! grep -q 'unrecognized parameter "pg_attver"' schema.log ||
        refuse "the minor release of PostgreSQL $NEW is older than that of $OLD, and does not know its column option" \
            "pg_attver. Install the latest minor release of $NEW"
    [ "$status" = 0 ] || refuse "the schema cannot be made in PostgreSQL $NEW: $(grep -ai -m 1 -A 2 error schema.log)"
    missing=$(cut -d"'" -f2 extensions | sort -u | grep -vxF "$available" | paste -sd' ') || true
    [ -z "$missing" ] || refuse "these extensions are not installed for PostgreSQL $NEW: $missing"
    [ ! -s emptied ] || say "unlogged tables will be empty: $(cut -d' ' -f4- emptied | sed 's/ ($//' | paste -sd' ')"
}

prepare() {
    local address answer
    [[ $OLD_DATA =~ ^[[:alnum:]/._-]+$ ]] || refuse "the path $OLD_DATA has blanks or special characters; $BY_HAND"
    PGPORT=$(sed -n 4p "$OLD_DATA/postmaster.pid") PGHOST=$(sed -n 5p "$OLD_DATA/postmaster.pid")
    export PGPORT PGHOST
    look_at_server
    look_at_old_directory
    note_facts
    compare_checksums
    make_data_directory
    look_at_room
    copy_configuration
    if [ "$(ask 'select pg_is_in_recovery()')" = f ]; then
        look_at_cluster
        look_at_unlogged
        pg_upgrade --check -p "$PGPORT" -P 50433
        ask "select 'the physical slot ' || slot_name || ' is not kept; its reader needs a new base backup'
            from pg_replication_slots where slot_name !~ '^pg_replica_' and not temporary"
        mark primary
    fi
    rehearse
    ask "select name || ' = ' || quote_literal(setting) || ' is not kept; set it again when its standbys are back'
        from pg_settings where name = 'synchronous_standby_names' and sourcefile ~ '/postgresql.auto.conf$'
        and setting <> '' and current_setting('pg_replica.sync_mode') = 'off'"
    [[ $(ask 'show archive_command') != *pgbackrest* ]] ||
        say "pgBackRest will archive nothing until pg1-path names the new data directory, and stanza-upgrade has run"
    for address in $PEERS; do
        # A node that is silent may be in the middle of its upgrade.
        [ -e primary ] || [ "$(state_of "$address")" != silent ] || continue
        answer=$(peer "$address" -c "select has_function_privilege('pg_read_binary_file(text, bigint, bigint, bool)',
            'execute')") || refuse "the role $ROLE cannot connect to the database postgres at $address"
        [ "$answer" = t ] || refuse "the role $ROLE may not call pg_read_binary_file(), as it also must for a rewind"
        reached=yes
    done
    [ -z "$PEERS" ] || [ -n "${reached:-}" ] || refuse "the role $ROLE reaches none of the other nodes: $PEERS"
}
