package pgreplica.rejoin;

import java.util.Optional;
import pgreplica.base.Lsn;

/**
 * What a pg_control says. Timeline, redo and next OID are those of the last checkpoint.
 *
 * @param limits lines for postgresql.conf, with the limits under which the WAL was written
 */
record Control(String systemIdentifier, String limits, boolean isShutDown, boolean hasChecksums, long segmentSize,
        long timeline, Lsn checkpoint, Lsn redo, long nextOid, long minRecoveryTimeline, Lsn minRecoveryPoint) {

    static Control of(Disk disk, String directory) {
        var reply = disk.host().call(Call.CONTROL, directory);
        if (reply.isGood()) return of(reply);
        throw new Failed("could not read \"" + directory + "/" + Layout.CONTROL + "\": " + reply.first());
    }

    static Optional<Control> ifReadable(Disk disk, String directory) {
        var reply = disk.host().call(Call.CONTROL, directory);
        return reply.isGood() ? Optional.of(of(reply)) : Optional.empty();
    }

    private static Control of(Host.Reply reply) {
        var words = reply.iterator();
        var scan = new Scan(words.next());
        return new Control(words.next(), words.next(), scan.number() != 0, scan.number() != 0, scan.number(),
                scan.number(), scan.lsn(), scan.lsn(), scan.number(), scan.number(), scan.lsn());
    }
}
