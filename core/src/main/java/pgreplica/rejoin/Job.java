package pgreplica.rejoin;

import pgreplica.base.Lsn;
import pgreplica.base.SharedNumbers.WorkPhase;
import pgreplica.instance.CloneMethod;

/** The work that is ordered, where it is done, and how the cluster and the log learn how far it has come. */
final class Job {
    enum Phase {
        SAVING(WorkPhase.SAVING), REWINDING(WorkPhase.REWINDING), COPYING(WorkPhase.COPYING),
        SWAPPING(WorkPhase.SWAPPING), RESTORE_COMMAND(WorkPhase.RESTORE_COMMAND),
        CLONE_COMMAND(WorkPhase.CLONE_COMMAND);

        private final int number;

        Phase(int number) {
            this.number = number;
        }
    }

    final Host host;
    final Disk disk;

    /** "rewind", "clone", or "keep" for WAL that is cut off without either. */
    final String task;
    /** The primary. */
    final String source;
    /** The node from which a clone takes its copy, or empty. */
    final String standby;
    final String why;
    final String node;
    final String dataDirectory;
    final String stateDirectory;
    /** The directory in a tablespace that belongs to this version of PostgreSQL. */
    final String versionDirectory;
    /** Where the cluster's history left this node's timeline; {@link Lsn#ZERO} if that is not known. */
    final long timeline;
    final Lsn fork;
    /** For "keep": where the WAL behind the fork ends. */
    final Lsn end;
    final CloneMethod method;

    private long step;

    Job(Host host) {
        var words = host.call(Call.JOB).iterator();
        this.host = host;
        disk = new Disk(host);
        task = words.next();
        source = words.next();
        standby = words.next();
        why = words.next();
        node = words.next();
        dataDirectory = words.next();
        stateDirectory = words.next();
        versionDirectory = words.next();
        var numbers = new Scan(words.next());
        step = numbers.number();
        timeline = numbers.number();
        fork = numbers.lsn();
        end = numbers.lsn();
        method = CloneMethod.of(numbers.number());
    }

    long step() {
        return step;
    }

    /** All that the step before has changed must be durable by now. */
    void reach(int next) {
        host.call(Call.STEP, Integer.toString(next));
        step = next;
    }

    boolean knowsFork() {
        return fork.isAfter(Lsn.ZERO);
    }

    /** Empty if this version of PostgreSQL has no such setting. */
    String setting(String name) {
        return disk.target(Call.SETTING, name);
    }

    void show(Phase phase) {
        host.call(Call.PHASE, Integer.toString(phase.number));
    }

    void log(String message) {
        log(message, "");
    }

    void log(String message, String detail) {
        host.call(Call.LOG, message, detail);
    }

    /** Logs it and shows it to the cluster. The core judges the last one of an attempt that fails. */
    void report(Failed failed) {
        log("pg_replica: " + failed.getMessage());
        host.call(Call.FAILED, failed.getMessage(), Integer.toString(failed.refusal));
    }
}
