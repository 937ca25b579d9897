# shellcheck shell=bash
# Part of ./dev: which results of the release tests a commit outdates. A stage that is not named here reads every file.

# The pages: the manual, the developers' pages and each README. Any other file counts as code.
PAGES='^docs/|\.md$'

# Prints the files below the paths $2... that have the regular expression $1 in a line that is no comment.
files_that_name() {
    grep -rHIE --exclude='*.md' -e "$1" "${@:2}" | grep -vE '^[^:]*:\s*(/?\*( |\*|/|$)|//|#)' | cut -d: -f1 |
        LC_ALL=C sort -u || true
}

# A regular expression for the file names of the pages $@, and for code that looks at all pages.
names_of_pages() { printf '%s\n' "${@##*/}" '\*\.md' '"\.md"' | paste -sd'|'; }

# A regular expression for the words $@.
any_word_of() { printf '\\b%s\\b\n' "$@" | paste -sd'|'; }

# The classes of the cluster tests and the harness that name one of the pages $@, or use a class that does.
classes_that_read() {
    local pattern pages classes=() known=-1
    pages=$(names_of_pages "$@") pattern=$pages
    while [ ${#classes[@]} != "$known" ]; do
        known=${#classes[@]}
        mapfile -t classes < <(files_that_name "$pattern" cluster-tests/src harness/src/main |
            sed -n 's,.*/\(.*\)\.java$,\1,p')
        [ ${#classes[@]} != 0 ] || return 0
        pattern="$pages|$(any_word_of "${classes[@]}")"
    done
    printf '%s\n' "${classes[@]}"
}

# Whether the changed files $2... are an input of the stage $1, whose files are $FILES. Of a stage of cluster tests
# that only pages have outdated, this removes the reports of the classes that read them. The others need not run again.
outdates() {
    local command=${1%% *} changed=("${@:2}") code classes class report scripts=() found=1
    code=$(printf '%s\n' "${changed[@]}" | grep -vE "$PAGES") || true
    case $command in
        sim | explore | verify | sanitized | fuzz | heap-fixes | wire | arm64 | rebuild)
            [ -n "$code" ] && grep -qvE '^(cluster-tests|clients|packaging|\.github)/' <<<"$code"
            return
            ;;
        # The last release's tests read that release's pages.
        former-clients | cluster-tests) ;;
        # The scripts that name all pages and classes of the stage.
        differential) scripts=(tools/dev/differential.sh) ;;
        assertions) scripts=(tools/dev/test.sh) ;;
        clients) scripts=(tools/dev/{clients,libraries}.sh clients cluster-tests/src/*/*/*/*/*/FollowPrimary*) ;;
        containers) scripts=(packaging/test/test-{label,stanza,entrypoint}) ;;
        image) scripts=(tools/dev/image.sh packaging/test/containers) ;;
        major-upgrade) scripts=(tools/dev/upgrade.sh packaging/test/{try-upgrade,upgrade}) ;;
        *) code=any ;;
    esac
    if [ -n "$code" ]; then
        rm -rf "$FILES.reports"
        return 0
    fi
    mapfile -t classes < <(classes_that_read "${changed[@]}")
    if [ ${#scripts[@]} != 0 ]; then
        [ -n "$(files_that_name "$(names_of_pages "${changed[@]}")${classes:+|$(any_word_of "${classes[@]}")}" \
            "${scripts[@]}")" ]
        return
    fi
    for class in "${classes[@]}"; do
        for report in "$FILES".reports/TEST-*."$class"{,-*}.xml; do
            [ ! -e "$report" ] || { rm "$report" && found=0; }
        done
    done
    return "$found"
}

# Removes the result of the stage $@ if one of its inputs has changed since, and notes the files that it now holds for.
forget_outdated() {
    local FILES tree changed
    FILES=$(files_of "$@")
    tree=$(cat "$FILES.tree" 2>/dev/null) || true
    if ! changed=$(git -c core.quotePath=false diff --name-only --no-renames "$tree" HEAD -- 2>/dev/null); then
        rm -rf "$FILES".*
    elif [ -n "$changed" ]; then
        mapfile -t changed <<<"$changed"
        ! outdates "$*" "${changed[@]}" || rm -f "$FILES".{ended,passed,failed}
    fi
    git rev-parse 'HEAD^{tree}' >"$FILES.tree"
}
