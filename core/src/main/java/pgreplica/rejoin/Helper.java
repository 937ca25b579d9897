package pgreplica.rejoin;

/**
 * The work on the data directory before the server starts, in the helper process.
 *
 * <p>The process can be killed, and the machine can lose power, at any moment. So each step is durable before the job
 * file names the next one, and each step can be repeated. The data directory stays one in which a postmaster can begin
 * to start. What follows a failed attempt is not decided here, but by the core in the voter child.
 */
public final class Helper {
    private final Rewind rewind = new Rewind();
    private final Clone clone = new Clone();

    /** Asks the host for the job. False if the attempt failed; the host knows why by then. */
    public boolean attempt(Host host) {
        var job = new Job(host);
        try {
            switch (job.task) {
                case "rewind" -> rewind.attempt(job);
                case "clone" -> clone.attempt(job);
                default -> new AbandonedWal(job).keep(".", job.timeline, job.fork, job.end);
            }
            return true;
        } catch (Failed failed) {
            job.report(failed);
            return false;
        }
    }
}
