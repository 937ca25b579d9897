# shellcheck shell=bash
# Part of ./dev: the client libraries for Python and Go, as far as they need no server.

# The directory for tools from conda-forge with the name $1.
place_for() { if [[ $EUID = 0 || -e $SERVERS/$1/fetched ]]; then echo "$SERVERS/$1"; else echo "$BUILD/$1"; fi; }

# Sets PYTHON to one that has the drivers and the frameworks, or fails.
need_python() {
    PYTHON=$(place_for python)/bin/python
    export PYTHONDONTWRITEBYTECODE=1 RUFF_NO_CACHE=true
    from_conda_forge "${PYTHON%/bin/*}" python=3.13 psycopg psycopg-pool psycopg2 types-psycopg2 asyncpg=0.31 \
        sqlalchemy greenlet django gevent pytest pip setuptools
}

# The same, and sets LINTERS to the directory of ruff and mypy, which Debian lacks or has too old. They have an
# environment of their own, so that they and the drivers need not be built for the same Python.
need_python_linters() {
    LINTERS=$(place_for python-linters)/bin
    need_python && from_conda_forge "${LINTERS%/bin}" ruff=0.16 mypy=2.3
}

# The recipes from before the library are left as they are.
ruff() {
    (cd clients/python && "$LINTERS/ruff" "$@" --config pyproject.toml --quiet . ../recipes/with_django_pool.py)
}

lint_python() {
    ruff format --diff && ruff check && (cd clients/python &&
        nice "$LINTERS/mypy" --python-executable "$PYTHON" --cache-dir "$BUILD/mypy" --no-error-summary)
}

# $@: the command that runs a Python.
test_python() { (cd clients/python && PYTHONDONTWRITEBYTECODE=1 "$@" -m pytest -q -p no:cacheprovider); }

# The same tests with the oldest and the newest drivers.
test_python_of_debian() {
    local suite
    for suite in bookworm sid; do
        if tools/servers "$SERVERS" "python-$suite"; then
            test_python "$SERVERS/python-$suite/run" python3
        else
            say "NOT TESTED: clients/python with the drivers of Debian $suite, which cannot be fetched here"
        fi
    done
}

# Builds the wheel of clients/python into the directory $1, from a copy: pip writes beside the sources.
build_wheel() {
    need_python || die "the wheel needs Python from conda-forge: install micromamba"
    rm -rf "$BUILD/wheel" && mkdir -p "$BUILD" && cp -r clients/python "$BUILD/wheel"
    "$PYTHON" -m pip wheel --quiet --no-deps --no-index --no-build-isolation --wheel-dir "$1" "$BUILD/wheel"
}

GO_MODULES=(github.com/jackc/{pgx/v5,pgpassfile,pgservicefile,puddle/v2} golang.org/x/{sync,text})

# Puts Go and golangci-lint into the PATH, or fails. pgx comes from Debian's sources, so that no module proxy is needed:
# each module is copied to build/go/modules, and GO_REPLACES has the options of "go mod edit" that lead there.
need_go() {
    local place module copy requires=()
    place=$(place_for go)
    from_conda_forge "$place" go-nocgo=1.26 golangci-lint=2.12 && tools/servers "$SERVERS" pgx || return 1
    # The race detector needs a C compiler. All builds use it, and so share one cache.
    export PATH=$place/bin:$PATH CC=gcc CGO_ENABLED=1 GOFLAGS='-race -buildvcs=false' GOPROXY=off GOTOOLCHAIN=local
    export GOCACHE=$BUILD/go/cache GOLANGCI_LINT_CACHE=$BUILD/go/lint GOWORK=$BUILD/go/go.work
    GO_REPLACES=()
    for module in "${GO_MODULES[@]}"; do GO_REPLACES+=("-replace=$module=$BUILD/go/modules/$module"); done
    [ ! -e "$GOWORK" ] || return 0
    for module in "${GO_MODULES[@]:1}"; do
        case $module in
            */v2) requires+=("-require=$module@v2.0.0") ;;
            *) requires+=("-require=$module@v0.0.0") ;;
        esac
    done
    for module in "${GO_MODULES[@]}"; do
        copy=$BUILD/go/modules/$module
        mkdir -p "$copy"
        tar -C "$SERVERS/pgx/usr/share/gocode/src/$module" --exclude='*_test.go' -cf - . | tar -C "$copy" -xf -
        grep -E '^(module|go) ' "$SERVERS/pgx/usr/share/gocode/src/$module/go.mod" >"$copy/go.mod"
    done
    go mod edit "${requires[@]}" "$BUILD/go/modules/${GO_MODULES[0]}/go.mod"
    go work init "$ROOT/clients/go" && go work edit "${GO_REPLACES[@]}"
}

lint_go() { (cd clients/go && nice go vet ./... && nice golangci-lint run --show-stats=false); }

# Runs the commands of the README in an application outside of this clone, which has the manual's lines.
install_go_library() (
    local application
    application=$(mktemp -d)
    trap 'rm -rf "$application"' EXIT
    export GOWORK=off
    cd "$application" || return
    go mod init application 2>/dev/null && go mod edit "${GO_REPLACES[@]}"
    printf '%s\n' 'package main' 'import ("context"; "github.com/jackc/pgx/v5"; "pgreplica")' \
        'func main() { ctx, url, payment := context.Background(), "", 1' \
        "$(sed -n '/^## Go$/,/^## Go without/s/^    \(.* := pgreplica\)/\1/p' "$ROOT/docs/clients.md")" \
        "$(sed -n '/^## Go$/,/^## [^G]/s/^    //p' "$ROOT/docs/commit-outcome.md")" '_, _ = db, err }' >main.go
    eval "$(sed -n "s,/path/to/pg_replica,'$ROOT',; s/^    //p" "$ROOT/clients/go/README.md")"
    go vet .
)

# $1 is "write" or "check"; then the files that ./dev format or ./dev lint was given.
check_libraries() {
    if [[ $# = 1 || " ${*:2}" =~ \ (\./)?clients/(python|recipes) ]]; then
        if ! need_python_linters; then
            say "NOT TESTED: the format of clients/python, without micromamba, mamba or conda"
        elif [ "$1" = write ]; then
            ruff format
        else
            lint_python || return 1
        fi
    fi
    if [[ $# = 1 || " ${*:2}" =~ \ (\./)?clients/go ]]; then
        if ! need_go; then
            say "NOT TESTED: the format of clients/go, without root and micromamba, mamba or conda"
        elif [ "$1" = write ]; then
            gofmt -w clients/go
        else
            lint_go || return 1
        fi
    fi
}

libraries() {
    if need_python_linters; then
        lint_python || die "lint of clients/python found what is above. ./dev format mends what is about the format"
        test_python "$PYTHON"
    else
        say "NOT TESTED: clients/python, without micromamba, mamba or conda"
    fi
    if need_go; then
        lint_go || die "lint of clients/go found what is above. ./dev format mends what is about the format"
        go -C clients/go test -count=1 -timeout=5m .
        install_go_library
    else
        say "NOT TESTED: clients/go, without root and micromamba, mamba or conda"
    fi
}
