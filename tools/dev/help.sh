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
./dev release-tests              all that must pass for a release; resumable
./dev prove [--minutes=N]        long loops, fresh seeds, planted bugs

On two cores, test takes about 4 minutes after the build. With test-more it
takes 15 to 35 minutes. release-tests takes 2 to 3 hours, prove its budget.

./dev help --all                 all commands and options
END
    [ "${1:-}" != --all ] || more_help
}

more_help() {
    cat <<'END'

Options:
./dev cluster-tests                   which tests: --basic (those of ./dev test), --essential, --short, --turn=N,
                                      --without=CLASS, --no-speed, or --speed (one at a time, with limits of speed).
                                      How: --pg N, --layout=three|five|witness|priority-0, --long-loops
./dev lint java|c|shell               all sources of a language
./dev release-tests [DIRECTORY...]    --list the stages, only --prepare the machine, or run --only=PATTERN
./dev prove                           --list the stages, or give them --seed=N
PGREPLICA_TIMEOUT_SCALE=N             multiplies the deadlines of the cluster tests, for a slow machine
PGREPLICA_SEED=N                      the seed of cluster tests, the codec's properties and the fuzzer; 1 by default

Packages and set-up:
./dev dist                            the release: build/pg_replica-VERSION.tar.gz, needs no Java to install
./dev archive                         the same file, without compiling it for a check
./dev rpm                             try the RPM package's specification and its part of systemd on this Debian
./dev release [--pg 17,18]            packages, a signed apt repository, sources, in build/release; with
                                      --debian bookworm,trixie for these suites only
./dev needs build|demo|test|test-more as root: install what that command needs. Root's commands do it themselves
./dev servers 17 18                   fetch other servers into $PGREPLICA_SERVERS (/var/cache/pg_replica)

Measurements and long tests:
./dev sim|scenario                    the simulator: seeds, written conversations
./dev bench                           the cost and the failover times of real clusters on this machine
                                      (demo, cluster up and bench take --pg 17)
./dev chaos                           random faults on a real cluster; were its clients told the truth?
./dev picture FILE                    docs/page.png: the health port's page, taken with Chromium
./dev explore                         every cluster that a few faults lead to, and random walks far beyond
./dev trace replay FILE...            what a real node was told (pg_replica.trace_file), once more on the JVM
./dev test --pg 15,17,18              test and test-more, with all cluster tests on each of these versions

Short stages of the tests. Each run prints their times:
./dev translate                       the first half of the build: Java to C, in build/generated
./dev compile-tests                   compile the Java tests
./dev stages                          how stages are run, shown and remembered; each test is in release-tests or prove
./dev wire                            the C host's tests that need no server
./dev libraries                       the linters of clients/python and clients/go, and their tests without servers
./dev containers                      the container image's entrypoint, without an engine
./dev first-command                   what make and ./dev say without root or tools, and on other systems
./dev rebuild                         the library is compiled anew for another server or other flags
./dev hardened                        a library with link-time optimization and _FORTIFY_SOURCE=3 fails over
./dev maven-verify                    mvn verify, in a copy of the sources
./dev workflows                       actionlint on the workflow for GitHub Actions
./dev ansible-lint                    ansible-lint on packaging/ansible
./dev chart [--write]                 the Helm chart's checks; --write renders packaging/kubernetes from it
./dev alerts                          packaging/prometheus/alerts.yml: what raises an alert, and what does not
./dev heap-fixes                      our changes to TeaVM's C are needed and enough
./dev verify [STEPS [SEED]]           the twin test with TeaVM's heap verifier, slow
./dev sanitized [STEPS [SEED]]        the twin test under AddressSanitizer and UndefinedBehaviorSanitizer
./dev twin [STEPS [SEED]]             the same events through the JVM build and the C build, byte for byte; with
                                      --promises it also judges the simulated clusters that they come from
./dev goldens                         keep what this version writes, for all later ones to read
./dev fuzz [SECONDS [TARGET...]]      decoders and core under libFuzzer, so long for each target
./dev explore directed                the searches that each safety rule, taken away, would fail

Long stages of ./dev release-tests or ./dev prove:
./dev twins [STEPS [SEED]]            the twin test with clang, sanitizers, and heaps from the smallest on
./dev former-releases [--pg 17]       build the former releases, in build/former, for the tests of upgrades
./dev script FILE                     run a test from outside of the repository, with this clone in $CHECKOUT
./dev clients                         the libraries and recipes of docs/clients.md, through five faults
./dev former-clients                  the last release's applications on this server, with its libraries and with these
./dev rhel-8                          build with RHEL 8's gcc, glibc and OpenSSL; an encrypted cluster of it fails over
./dev arm64                           build for arm64; the C tests, the twin test and a failover by emulation.
                                      With --syntax: only whether the C host compiles
./dev image [compose|kubernetes]      build the image, and run it under these two on test hosts. The names of
                                      single stories of that test may follow
./dev differential [PART...]          the same acts on a cluster and on plain replication, held against
                                      docs/differences.md. Also: --pg 15,17
./dev major-upgrade [OLD NEW [STORY]] pg_replica_upgrade between two real versions, 15 and 17 by default
./dev assertions                      the cluster tests of ./dev test, on a server that is built with assertions
./dev pit [PACKAGE[.CLASS]...]        mutation coverage of core, slow
./dev mutants [NAME...]               planted bugs, and whether the nets that must catch them do
./dev host-mutants [NAME...]          the same for the C host, with tests on real servers
END
}
