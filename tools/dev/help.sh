# shellcheck shell=bash
# Part of ./dev: the list of its commands.

help() {
    cat <<'END'
./dev demo                       a local cluster loses its primary
./dev cluster up|psql|kill|down  a local cluster, by hand (more with --help)
./dev build [--pg 17,18]         build/pg_replica.so, .control and .sql
./dev install                    into the server of pg_config or PG_CONFIG
./dev deb [--pg 17,18]           Debian packages, in build/
./dev clean                      remove everything built

./dev format [FILE...]           format these sources, or all
./dev lint [FILE...]             check format, linters and spelling
./dev unit [NAME|MODULE...]      tests without servers: all, a class, a C test
./dev cluster-tests -Dtest=NAME  a class, or CLASS#METHOD, on real servers
./dev test --changed             what your change can break
./dev test                       unit tests, a simulation, real failovers
./dev test-more                  the rest of what CI runs
./dev release-tests              for a release, besides CI: what guards data
./dev release-tests-more         for a release: speed, clients and packages
./dev prove [--minutes=N]        long loops, fresh seeds, planted bugs

On two cores, test takes about 4 minutes after the build. With test-more it
takes about 30 minutes. docs/internals/releasing.md has the other times.

./dev help --all                 all commands and options
END
    [ "${1:-}" != --all ] || more_help
}

more_help() {
    cat <<'END'

Options:
./dev cluster-tests                which: --basic (those of ./dev test), --essential, --short, --slower, --turn=N,
                                   --without=CLASSES, --no-speed, or --speed (one at a time, with limits of speed).
                                   How: --pg N, --layout=three|five|witness|priority-0, --long-loops
./dev test --pg 15,17,18           test-more, with all cluster tests on each of these versions
./dev lint java|c|shell            all sources of a language
./dev release-tests [DIRECTORY...] --list the stages, only --prepare the machine, or run --only=PATTERN;
                                   release-tests-more takes the same
./dev prove                        --list the stages, or give them --seed=N
PGREPLICA_TIMEOUT_SCALE=N          multiplies the deadlines of the cluster tests, for a slow machine
PGREPLICA_SEED=N                   the seed of cluster tests, the codec's properties and the fuzzer; 1 by default

Packages and set-up:
./dev dist|archive                 build/pg_replica-VERSION.tar.gz, which needs no Java; dist also compiles it
./dev release [--pg 17,18]         packages, a signed apt repository and sources; --debian SUITE,... limits them
./dev needs build|demo|test|test-more  as root: install what that command needs
./dev servers 17 18                fetch other servers into $PGREPLICA_SERVERS (/var/cache/pg_replica)
./dev goldens                      keep what this version writes, for all later ones to read
./dev picture FILE                 docs/page.png: the health port's page

Searches and measurements:
./dev sim|scenario|explore         the simulator: seeds, written conversations, every cluster that a few faults lead to
./dev bench|chaos                  real clusters: cost and failover times; random faults
./dev trace replay FILE...         what a real node was told (pg_replica.trace_file), once more on the JVM
./dev twin|twins|verify|sanitized  [STEPS [SEED]]: the same events through the JVM and C; twin takes --promises first
./dev mutants|host-mutants|pit     [NAME...]: whether the tests catch planted bugs, or mutations of a package or class

The other stages of the tests are commands too. A run prints them with their arguments (docs/internals/testing.md):
    alerts, ansible-lint, arm64, assertions, chart, clients, compile-tests, containers, differential, first-command,
    former-clients, former-releases, fuzz, hardened, heap-fixes, image, libraries, major-upgrade, maven-verify,
    rebuild, rhel-8, rpm, script, stages, translate, wire, workflows
END
}
