package pgreplica.harness.chaos;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Node;
import pgreplica.harness.NodeStatus;
import pgreplica.harness.run.ProcessTable;

/** One thing that is done to a cluster, and how long it lasts before everything is put right again. */
record Fault(Kind kind, List<Node> victims, long lastsMillis) {
    /** More than 30 election timeouts. */
    private static final long LONG_SERVICE_MILLIS = 31_000;

    enum Kind {
        KILL_ALL, KILL_POSTMASTER, KILL_BACKEND, KILL_WORKER,
        POWER_LOSS, POWER_LOSS_EVERYWHERE,
        FREEZE_ALL,
        /** The watchdog continues the worker. */
        FREEZE_WORKER,
        FREEZE_WORKER_AND_WATCHDOG,
        /** An operator restarts the server. */
        RESTART,
        /** An operator asks for another primary. */
        FAILOVER,
        /** An operator stops the primary while no standby receives. They go on during the stop. */
        STOP_WHILE_STANDBYS_LAG,
        /** The same, but their streams have ended, and they go on only after the stop. */
        STOP_WHILE_STANDBYS_HANG,
        /** Such a stop is killed, or turns immediate, while it waits for the standbys. */
        STOP_IS_CUT_SHORT,
        /** An operator stops the primary, and at once the only standby that receives. */
        STOP_WITH_THE_SUCCESSOR,
        /** An operator stops the primary after its pg_hba.conf has locked the standbys out, and mends the file. */
        STOP_WHILE_STANDBYS_ARE_LOCKED_OUT,
        /** An operator stops a standby, and then the primary. */
        STOP_WITHOUT_A_STANDBY,
        /** An operator stops the servers one after the other, and starts them in another order. */
        STOP_ALL_AND_START_IN_ANY_ORDER,
        /** An operator pauses failover, and stops a primary that has served for longer than a promotion may take. */
        STOP_IN_A_PAUSE,
        /** No standby receives; commits that wait are cancelled and terminated. */
        HOLD_COMMITS,
        /** The same, and then the primary dies. */
        HOLD_COMMITS_AND_KILL,
        /** From everybody, clients included. */
        CUT_ALL,
        CUT_FROM_NODES, CUT_OUTGOING, CUT_INCOMING, CUT_DATA, CUT_CONTROL,
        /** This one and all that follow are mistakes of the {@link Operator}. */
        EDIT_AND_RELOAD,
        EDIT_AND_RESTART, START_WITHOUT_LIBRARY, START_AS_ANOTHER, CALL, CALL_ON_WRONG_SITE, REPLACE, SET_BACK,
        SET_BACK_MAJORITY;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }

        boolean isMistake() {
            return compareTo(EDIT_AND_RELOAD) >= 0;
        }

        boolean isNamedBy(String word) {
            return word.equals(toString()) || word.equals(isMistake() ? "operator" : "machine");
        }

        boolean isAmong(List<String> only) {
            return only.isEmpty() || only.stream().anyMatch(this::isNamedBy);
        }

        boolean isPowerLoss() {
            return this == POWER_LOSS || this == POWER_LOSS_EVERYWHERE;
        }

        /** A second site is on the loopback interface, which no namespace reaches. */
        boolean isPossible(boolean namespaces) {
            return namespaces ? this != CALL_ON_WRONG_SITE : !name().startsWith("CUT_");
        }

        /** Whether a second node may suffer the same at once, if that leaves a majority. */
        boolean maySpread() {
            return this == KILL_ALL || this == KILL_POSTMASTER || this == FREEZE_ALL || this == CUT_ALL
                    || this == CUT_FROM_NODES || this == POWER_LOSS;
        }

        boolean isAboutThePrimary() {
            return this == FAILOVER || this == HOLD_COMMITS || this == HOLD_COMMITS_AND_KILL
                    || name().startsWith("STOP_");
        }

        /** Such a fault loses no acknowledged commit, in any mode. */
        boolean isOrderly() {
            return this == RESTART || this == FAILOVER || name().startsWith("STOP_");
        }
    }

    static boolean wantsPowerLoss(List<String> only) {
        return Stream.of(Kind.values()).anyMatch(kind -> kind.isPowerLoss() && kind.isAmong(only));
    }

    static Fault choose(Random random, Cluster cluster, Node primary, Chaos.Options options, int run) {
        var only = options.inOrder() ? List.of(options.only().get((run - 1) % options.only().size())) : options.only();
        var kinds = Stream.of(Kind.values()).filter(kind -> kind.isPossible(options.namespaces()))
                .filter(kind -> !kind.isPowerLoss() || cluster.diskOf(primary).isPresent())
                .filter(kind -> kind.isAmong(only)).toList();
        if (kinds.isEmpty()) {
            throw new HarnessException("no fault is of the kinds " + only
                    + "; those that cut need --netns, a loss of power needs loop devices");
        }
        // Every number is drawn in every case, so that the same seed tells the same story a little longer.
        var kind = kinds.get(random.nextInt(kinds.size()));
        // The operator finds out what to repair by SQL, and the witness here does not have the functions.
        var standbys = kind.isMistake() ? cluster.others(primary) : cluster.otherVoters(primary);
        var standby = standbys.get(random.nextInt(standbys.size()));
        boolean strikesPrimary = random.nextInt(4) > 0 || kind.isAboutThePrimary();
        boolean spreads = random.nextInt(3) == 0 && kind.maySpread() && cluster.voters().size() >= 5;
        long lasts = random.nextLong(200, 3500) / (kind.isMistake() ? 4 : 1);
        if (!strikesPrimary) return new Fault(kind, List.of(standby), lasts);
        return new Fault(kind, spreads ? List.of(primary, standby) : List.of(primary), lasts);
    }

    /** @return System.nanoTime just before the first harm */
    long strike(Cluster cluster, Disturber disturber, Operator operator, Random random) {
        long instant = System.nanoTime();
        for (var victim : victims) strike(cluster, victim, disturber, operator, random);
        return instant;
    }

    private void strike(Cluster cluster, Node victim, Disturber disturber, Operator operator, Random random) {
        switch (kind) {
            case KILL_ALL -> victim.kill();
            case KILL_POSTMASTER -> victim.killPostmaster();
            case KILL_BACKEND -> killBackend(victim, random);
            case KILL_WORKER -> victim.killWorker();
            case POWER_LOSS -> PowerLoss.of(cluster, victim);
            case POWER_LOSS_EVERYWHERE -> PowerLoss.ofAll(cluster);
            case FREEZE_ALL -> victim.freeze();
            case FREEZE_WORKER -> victim.freezeWorker();
            case FREEZE_WORKER_AND_WATCHDOG -> {
                victim.freezeTitled("pg_replica watchdog");
                victim.freezeWorker();
            }
            case RESTART -> victim.restart();
            case FAILOVER -> victim.sql("select pg_replica.failover()");
            case STOP_WHILE_STANDBYS_LAG -> {
                freezeReceivers(cluster, victim);
                victim.signalPostmaster("INT");
                pause(random.nextLong(200, 5000));
                cluster.others(victim).forEach(Node::thaw);
                awaitDown(victim);
            }
            case STOP_WHILE_STANDBYS_HANG -> {
                freezeReceivers(cluster, victim);
                stopWithoutSenders(victim);
            }
            case STOP_IS_CUT_SHORT -> {
                beginStopAheadOf(victim, cluster.others(victim));
                pause(random.nextLong(1000, 2500));
                if (random.nextBoolean()) victim.kill();
                else victim.postmaster().ifPresent(pid -> ProcessTable.signal("QUIT", List.of(pid)));
                awaitDown(victim);
                cluster.others(victim).forEach(Node::thaw);
            }
            case STOP_WITH_THE_SUCCESSOR -> {
                var standbys = cluster.others(victim);
                beginStopAheadOf(victim, standbys.subList(1, standbys.size()));
                standbys.getFirst().stop();
                awaitDown(victim);
                standbys.forEach(Node::thaw);
            }
            case STOP_WHILE_STANDBYS_ARE_LOCKED_OUT -> {
                var mend = Edits.withoutReplication(victim).make();
                try {
                    victim.sql("select pg_reload_conf()");
                    stopWithoutSenders(victim);
                } finally {
                    mend.run();
                }
            }
            case STOP_WITHOUT_A_STANDBY -> {
                cluster.others(victim).getFirst().stop();
                victim.stop();
            }
            case STOP_ALL_AND_START_IN_ANY_ORDER -> {
                inAnyOrder(cluster, random, Node::stop);
                inAnyOrder(cluster, random, Node::start);
            }
            case STOP_IN_A_PAUSE -> stopInAPause(cluster, victim);
            case HOLD_COMMITS -> hold(cluster, victim, disturber);
            case HOLD_COMMITS_AND_KILL -> {
                hold(cluster, victim, disturber);
                victim.kill();
                cluster.others(victim).forEach(Node::thaw);
            }
            case CUT_ALL -> cluster.isolateCompletely(victim);
            case CUT_FROM_NODES -> cluster.isolate(victim);
            case CUT_OUTGOING -> cluster.otherVoters(victim).forEach(other -> cluster.cut(victim, other));
            case CUT_INCOMING -> cluster.otherVoters(victim).forEach(other -> cluster.cut(other, victim));
            case CUT_DATA -> cluster.cutData(victim);
            case CUT_CONTROL -> cluster.cutControl(victim);
            case EDIT_AND_RELOAD -> operator.editAndReload(victim);
            case EDIT_AND_RESTART -> operator.editAndRestart(victim);
            case START_WITHOUT_LIBRARY -> operator.startWithoutLibrary(victim);
            case START_AS_ANOTHER -> operator.startAsAnother(victim);
            case CALL -> operator.call();
            case CALL_ON_WRONG_SITE -> operator.callOnWrongSite(victim);
            case REPLACE -> operator.replace(victim);
            case SET_BACK -> operator.setBack(victim);
            case SET_BACK_MAJORITY -> operator.setBackMajority();
        }
    }

    private static void inAnyOrder(Cluster cluster, Random random, Consumer<Node> act) {
        var nodes = new ArrayList<>(cluster.voters());
        Collections.shuffle(nodes, random);
        for (var node : nodes) {
            act.accept(node);
            pause(random.nextLong(3000));
        }
    }

    private static void stopInAPause(Cluster cluster, Node primary) {
        pause(LONG_SERVICE_MILLIS);
        primary.sql("select pg_replica.pause()");
        primary.stop();
        Await.staysTrue("nobody is promoted in a pause", Duration.ofSeconds(3),
                () -> cluster.others(primary).stream().noneMatch(Node::isWritable), cluster::describe);
        primary.start();
        cluster.awaitPrimary().sql("select pg_replica.resume()");
    }

    private static void hold(Cluster cluster, Node primary, Disturber disturber) {
        freezeReceivers(cluster, primary);
        disturber.strikeAllWaiting(primary);
    }

    private static void freezeReceivers(Cluster cluster, Node primary) {
        for (var standby : cluster.others(primary)) {
            ProcessTable.signal("STOP", standby.processesTitled("walreceiver"));
        }
        pause(300);
    }

    /** The standbys do not get what is written from now on, and the stop does not wait for wal_sender_timeout. */
    private static void stopWithoutSenders(Node primary) {
        endSenders(primary, primary.processesTitled("walsender"));
        pause(300);
        primary.stop();
    }

    /** A sender whose socket is full cannot write its last message, and ends only at a further signal. */
    private static void endSenders(Node primary, List<Long> senders) {
        Await.condition("the WAL senders have ended", Await.LIMIT, () -> {
            var left = primary.processesTitled("walsender").stream().filter(senders::contains).toList();
            ProcessTable.signal("TERM", left);
            return left.isEmpty();
        }, primary::describe);
    }

    /** Returns when the primary refuses writes, and has commits that these standbys lack. */
    private static void beginStopAheadOf(Node primary, List<Node> lagging) {
        for (var standby : lagging) {
            ProcessTable.signal("STOP", standby.processesTitled("walreceiver"));
            endSenders(primary, primary.sql("select active_pid from pg_replication_slots where active"
                    + " and slot_name like '%" + standby + "'").column(0).stream().map(Long::valueOf).toList());
        }
        pause(1000);
        long mark = primary.logMark();
        primary.signalPostmaster("INT");
        primary.awaitLog("writes are refused here", mark, Cluster.WHOLE_LIMIT);
    }

    private static void awaitDown(Node node) {
        Await.condition(node + " has stopped", Cluster.WHOLE_LIMIT, () -> node.life() == NodeStatus.Life.DOWN,
                node::describe);
    }

    /** A client's, or on a standby the one that applies WAL. */
    private static void killBackend(Node victim, Random random) {
        var pids = Stream.of(": app app ", "startup").map(victim::processesTitled).filter(found -> !found.isEmpty())
                .findFirst().orElse(List.of());
        if (!pids.isEmpty()) ProcessTable.signal("KILL", List.of(pids.get(random.nextInt(pids.size()))));
    }

    void last() {
        pause(lastsMillis);
    }

    static void pause(long millis) {
        try {
            Thread.sleep(millis);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Everything is put right: packets arrive, processes run, servers that ended are started. */
    static void heal(Cluster cluster) {
        cluster.heal();
        cluster.voters().forEach(Node::thaw);
        for (var node : cluster.voters()) {
            if (node.life() == NodeStatus.Life.RUNNING) continue;
            node.kill();
            node.start();
        }
    }

    @Override
    public String toString() {
        return kind + " " + victims.stream().map(Node::name).collect(Collectors.joining("+"));
    }
}
