package pgreplica.rejoin;

import pgreplica.base.Lsn;

/** The position from which a data directory needs WAL. A server that lacks its checkpoint finds nobody to follow. */
record RecoveryStart(long timeline, Lsn redo, Lsn checkpoint) {
    /** Data without a backup label is of one moment, and begins with its last checkpoint. */
    static RecoveryStart of(Disk disk, String labelFile, Control control) {
        var label = new Scan(String.join(" ", disk.ifAny(Call.READ, labelFile)));
        var redo = label.past("START WAL LOCATION:").lsn();
        long timeline = label.past("(file").hex(8);
        label.hex(16);
        var checkpoint = label.past(") CHECKPOINT LOCATION:").lsn();
        return label.fits() ? new RecoveryStart(timeline, redo, checkpoint)
                : new RecoveryStart(control.timeline(), control.redo(), control.checkpoint());
    }
}
