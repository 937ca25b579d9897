package pgreplica.simulator;

import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import pgreplica.instance.DataIdentity;
import pgreplica.node.message.Action;

/** A server's data on disk, which survives a loss of power. */
final class DataDirectory {
    private static final long WAL_START = 0x1000000;

    long systemIdentifier;
    boolean pristine = true;
    /** The data is a standby's of another server, from before either was a node. */
    boolean standby;
    /** pg_control says that a primary ran here, and was not shut down. */
    boolean inProduction;
    /** The server recovers from an archive, until it is promoted or cloned. */
    boolean restored;
    Wal wal;
    DataIdentity identity = DataIdentity.NONE;
    Optional<Action.Restart> unfinishedWork = Optional.empty();
    long checkpointBranch;
    List<String> slots = List.of();

    private DataDirectory(long systemIdentifier, long branch) {
        this.systemIdentifier = systemIdentifier;
        checkpointBranch = branch;
        wal = Wal.of(new Wal.Branch(branch, 1, 0, WAL_START, new TreeSet<>()));
        wal.write(1000);
    }

    /** A data directory as initdb leaves it. */
    static DataDirectory fresh(World world, Dice dice) {
        return new DataDirectory(dice.any() >>> 1, world.nextBranch());
    }

    DataDirectory copy() {
        var copy = new DataDirectory(systemIdentifier, checkpointBranch);
        copy.setTo(this);
        return copy;
    }

    /** Bit by bit, with all that a clone leaves out. */
    void setTo(DataDirectory other) {
        becomeCopyOf(other, other.identity);
        standby = other.standby;
        restored = other.restored;
        inProduction = other.inProduction;
        unfinishedWork = other.unfinishedWork;
        slots = other.slots;
    }

    void restoreFrom(DataDirectory backup) {
        becomeCopyOf(backup, DataIdentity.NONE);
        restored = true;
    }

    void becomeCopyOf(DataDirectory source, DataIdentity as) {
        wal = source.wal.copy();
        systemIdentifier = source.systemIdentifier;
        pristine = source.pristine;
        inProduction = false;
        restored = false;
        checkpointBranch = source.checkpointBranch;
        identity = as;
        unfinishedWork = Optional.empty();
    }
}
