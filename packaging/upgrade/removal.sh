# shellcheck shell=bash disable=SC2015,SC2153 # "A && B || refuse" is meant; the file "steps" has the variables.
# How pg_replica_upgrade removes things. "remove" is the only function that does. It takes one of the command's own
# files, or a directory with a mark file in it. A directory gets that mark while it is empty, or once it is proven to
# hold the data that was upgraded.

MARK=pg_replica_upgrade.mark
# What PostgreSQL and pg_replica make in a data directory, and in pg_wal. Anything else is the operator's, and stays.
OURS='(pg_replica\.|\.pg_replica_)[^/]*|pg_replica_upgrade\.(link|refused[^/]*|tar\.gz)'
IN_DATA=$OURS'|base|global|log|current_logfiles|postmaster\.(opts|pid)|standby\.signal'
IN_DATA+='|backup_(label\.old|manifest)|tablespace_map\.old|pg_(commit_ts|dynshmem|logical|multixact|notify|replslot'
IN_DATA+='|serial|snapshots|stat|stat_tmp|subtrans|tblspc|twophase|upgrade_output\.d|xact)'
IN_DATA+='|(postgresql|postgresql\.auto|pg_hba|pg_ident)\.conf'
# Where the configuration is in the data directory, the new version has a copy of each such file.
[ "$OLD_CONFIG" != "$OLD_DATA" ] || IN_DATA+='|[^/]*\.conf'
IN_WAL=$OURS'|[0-9A-F]{24}[^/]*|[0-9A-F]{8}\.history|archive_status|summaries|(xlogtemp\.|RECOVERY)[^/]*'

is_empty() { [ ! -e "$1" ] || [ -z "$(ls -A "$1" 2>&1)" ]; }
is_inside() { [[ $(realpath -m "$1")/ = "$(realpath -m "$2")"/* ]]; }
# Prints the entries of the directory $1 that pass the tests $2... of find.
entries() { [ ! -d "$1" ] || find "$1/" -mindepth 1 -maxdepth 1 -regextype posix-extended ! -name "$MARK" "${@:2}"; }
operators_files() { entries "$1" ! -regex ".*/($IN_DATA|PG_VERSION|pg_wal|lost\+found)"; }

# With the inode in it, the mark is void in a copy of the directory.
mark_text() { echo "$WORK $(stat -Lc %i "$1")"; }
is_marked() { [ -f "$1/$MARK" ] && [ "$(<"$1/$MARK")" = "$(mark_text "$1")" ]; }
put_mark() { mark_text "$1" >"$1/$MARK" && sync "$1/$MARK" "$1"; }

# Makes the directory $1 with the mode $2, or takes one that is empty.
make_marked() {
    is_empty "$1" || refuse "$1 is in the way. Remove it if it is unused"
    install -d -m "$2" "$1"
    put_mark "$1"
}

# Whether the last server in the data directory $1 was one of this command. pg_upgrade starts its own with -b.
was_started_here() { grep -qsE "\"-b\"|\"cluster_name=$SERVING" "$1/postmaster.opts"; }

# Prints the directories of the version $2 in the tablespaces of $1, each with a zero byte at its end. Nothing else in
# a tablespace's location is looked at: it may be the operator's, such as PG_15_202209061.bak, or another server's.
tablespaces_of() {
    local directory
    for directory in "$1"/pg_tblspc/*/PG_"$2"_*; do
        [[ ! ${directory##*/} =~ ^PG_$2_[0-9]{9}$ ]] || printf '%s\0' "$directory"
    done
}

# Prints what is removed with the directory $1, each with a zero byte at its end. A link goes after what it leads to.
parts_of() {
    local version=$NEW
    case $1 in
        "$OLD_DATA" | "$NEW_DATA")
            [ "$1" = "$NEW_DATA" ] || version=$OLD
            tablespaces_of "$1" "$version"
            entries "$1/pg_wal" -regex ".*/($IN_WAL)" -print0
            entries "$1" -regex ".*/($IN_DATA)" -print0
            entries "$1" -name PG_VERSION -print0
            ;;
        "$OLD_FILES") entries "$1" \( -xtype f -o -name state \) -print0 ;;
        *) entries "$1" -print0 ;;
    esac
}

# Prints "TEXT<tab>SETTING" for all that may be a path in the settings of the server that runs. In a setting for a file
# or a command that is also the whole value, each word, and what is in quotes.
words_in_settings() {
    sql -F $'\t' <<'SQL'
select (regexp_matches(setting, '(?<![[:alnum:]._/-])/[[:alnum:]._/-]+', 'g'))[1], name from pg_settings
union select sourcefile, 'the configuration' from pg_file_settings where sourcefile <> ''
union select translate(word[1], E'"''\\\t\n', ''), name from pg_settings,
    unnest(array['.+', '"[^"]+"', '''[^'']+''', '[^\s"'';&|<>(),=]+',
        $$(?:"[^"]*"|'[^']*'|\\.|[^\s"'\\;&|<>(),=])+$$]) pattern,
    regexp_matches(regexp_replace(setting, '\$\{?PGDATA\}?', '.', 'g'), pattern, 'g') word
where name ~ '(command|file|dir|directory|directories|path|conninfo_options)$' and source <> 'default'
    and vartype = 'string'
SQL
}

# Prints "PATH<tab>USER" for those paths, with and without symbolic links resolved. Only the part that exists is given
# to another program, because a word may be a password.
paths_in_settings() {
    local data path name
    data=$(ask 'show data_directory')
    words_in_settings | while IFS=$'\t' read -r path name; do
        [[ $path = /* ]] || path=$data/$path
        while [[ -n $path && ! -e $path ]]; do path=${path%/*}; done
        [ -z "$path" ] || printf '%s\t%s\n' "$(realpath -m "$path")" "$name" "$(realpath -ms "$path")" "$name"
    done | sort -u
}

# The same for mounts, and for the data directories and symbolic links of the servers other than that in $1.
paths_in_use() {
    local data link
    findmnt -lno TARGET | sed 's/$/\ta mounted file system/'
    { echo "$OLD_DATA" && { readlink /proc/[0-9]*/cwd 2>/dev/null || true; }; } | sort -u | while read -r data; do
        [[ -e $data/global/pg_control && ! $data -ef $1 ]] || continue
        for link in "$data" "$data"/* "$data"/pg_tblspc/*; do
            [[ $link != "$data" && ! -L $link ]] || printf '%s\t%s\n' "$(realpath -m "$link")" "the server in $data"
        done
    done
    echo "${SETTINGS_IN_USE:-}"
}

is_own_file() {
    [ ! -d "$1" ] || return 1
    case $1 in
        "$WORK"/* | */"$MARK" | */"$ARCHIVE" | */"$REFUSAL" | */"$UPGRADED" | */"$SERVING.link") ;;
        *) [[ $PLATFORM = container && $1 = "${NEW_DATA%-*}.stopped" ]] ;;
    esac
}

may_remove() {
    local part parts found
    ! is_empty "$1" || return 0
    is_marked "$1" || refuse "$1 is not removed: it lacks the mark of this upgrade. Remove it yourself if it is unused"
    ! "$NEW_BIN/pg_ctl" -D "$1" status &>/dev/null || refuse "$1 is not removed: a server runs in it"
    [[ $1 != "$NEW_DATA" || ! -e $1/postmaster.opts ]] || was_started_here "$1" ||
        refuse "$1 is not removed: it was started by hand. Remove it yourself if it is unused"
    parts=$(parts_of "$1" | while read -r -d '' part; do [ -L "$part" ] || printf '%s\0' "$part"; done |
        xargs -0r realpath)
    found=$(paths_in_use "$1" | awk -F'\t' 'NR == FNR { if ($0 != "") part[$0]; next }
        { for (one in part) if (index($1 "/", one "/") == 1) print $2 " uses " $1 }' <(echo "$parts") -)
    [ -z "$found" ] || refuse "$1 is not removed: ${found//$'\n'/, }. Move that out, and run the command again"
    [ "$1" != "$OLD_DATA" ] || found=$(find "$1/" -maxdepth 4 -regextype posix-extended -type d \
        -regex "$1/($IN_DATA)/(.*/)?PG_[0-9]+_[0-9]+" ! -name "PG_${OLD}_*" -print -quit 2>/dev/null) || true
    [ -z "$found" ] || refuse "$1 is not removed: $found is a tablespace of another server. Move that out"
}

# Removes the file or directory $1. With a pattern $2 the directory stays, with pg_wal and the files that match.
remove() {
    local part parts wal
    if is_own_file "$1"; then
        rm -f -- "$1"
        return
    fi
    may_remove "$1"
    [ -d "$1" ] || return 0
    mapfile -d '' parts < <(parts_of "$1")
    for part in "${!parts[@]}"; do
        # shellcheck disable=SC2053 # A pattern.
        [[ ${parts[part]} != ${2:-} ]] || unset 'parts[part]'
    done
    printf '%s\0' "${parts[@]}" | xargs -0 rm -rf --one-file-system --
    [ $# = 1 ] || return 0
    wal=$(realpath -m "$1/pg_wal")
    [ ! -L "$1/pg_wal" ] || rm "$1/pg_wal"
    rm -f "$1/$MARK"
    for part in "$wal" "$1"; do
        rmdir "$part" 2>/dev/null || is_empty "$part" ||
            say "$part stays, with files that are not PostgreSQL's: $(entries "$part" -printf '%f ')"
    done
}

remove_each() {
    local path
    for path; do remove "$path"; done
}

# Release 1.3.0 has made no marks, but the file "facts" is this command's, too.
remove_work() {
    [ ! -e "$WORK/facts" ] || put_mark "$WORK"
    cd / && remove "$WORK"
}

remove_new() {
    if [ -e "$WORK/facts" ]; then
        stop_helpers
        remove "$WORK/begun"
        # pg_dropcluster leaves the marks in the other directories, where a later instance may have its files.
        is_marked "$NEW_DATA" || ! is_empty "$NEW_DATA" || [ ! -e "$NEW_CONFIG/postgresql.conf" ] ||
            refuse "$NEW_CONFIG is not removed: it belongs to another instance"
        may_remove "$NEW_DATA"
        [ "$NEW_CONFIG" = "$NEW_DATA" ] || remove "$NEW_CONFIG"
        remove_each "$NEW_FILES" "$NEW_DATA"
    fi
    remove_work
}

# The upgrade has renamed the control file of the old data, which begins with the system identifier.
remove_old() {
    local control=$OLD_DATA/global/pg_control file
    [[ $(own_state) =~ ^(primary|streaming)$ && $(ask 'show server_version_num') = "$NEW"???? ]] ||
        refuse "$NEW/$NAME is neither the primary nor streams from it"
    [ ! -e "$control" ] && { is_marked "$OLD_DATA" ||
        [ "$(od -An -tu8 -N8 "$control.old" | xargs)" = "$(cut -d' ' -f1 position)" ]; } ||
        refuse "$OLD_DATA is not removed: it is not the data that was upgraded"
    put_mark "$OLD_DATA"
    [ ! -d "$OLD_FILES" ] || put_mark "$OLD_FILES"
    SETTINGS_IN_USE=$(paths_in_settings)
    for file in "$OLD_CONFIG"/p{ostgresql,g_hba,g_ident}.conf; do
        [[ $SETTINGS_IN_USE != *"$file"$'\t'* ]] || refuse "$OLD/$NAME is not removed: $NEW/$NAME uses $file"
    done
    may_remove "$OLD_DATA"
    remove_each "$OLD_FILES" "$OLD_DATA" "$(ask 'show data_directory')"/{"$ARCHIVE","$UPGRADED"}
    # In a container the new state directory has taken its path.
    [[ ! -d $OLD_STATE || $OLD_STATE = "$(ask 'show pg_replica.state_dir')" ]] ||
        say "the old state directory $OLD_STATE is not used any more"
}
