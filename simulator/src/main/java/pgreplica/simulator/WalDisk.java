package pgreplica.simulator;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;

/**
 * The disk of one server's {@code pg_wal}: the slots that keep WAL there, the checkpoints that remove it, and what
 * assistant/slots/wal_room.c does.
 */
final class WalDisk {
    static final long SEGMENT_BYTES = 1 << 20;
    static final long LEAST_BYTES = 6 * SEGMENT_BYTES;
    static final long MAX_WAL_BYTES = 16 * SEGMENT_BYTES;
    private static final long CHECKPOINT_MILLIS = 600;

    /** Whom a slot is for. A standby's copy of a user's slot counts as spare. */
    enum Use {
        NODE, SPARE, USER
    }

    private record Slot(Use use, long position, long readMillis) {}

    /** @param removesTo what the slots and the archive allowed when it began */
    private record Checkpoint(long redo, long removesTo, long endsMillis) {}

    private final Host host;
    private final World world;
    /** Data takes the rest of the disk. */
    final long capacityBytes;
    final long sizeBytes;
    private final boolean limitIsSet;
    private final Consumer<Event.KeptWal> givenUp;
    private final SortedMap<String, Slot> slots = new TreeMap<>();
    private Optional<Checkpoint> checkpoint = Optional.empty();
    private long oldest;
    private long redo;
    /** Behind the end of the WAL when a checkpoint was last asked for, so that one that runs does not count. */
    private long requestedAt;
    /** Where the WAL begins that this server has still to archive. */
    long unarchived = Long.MAX_VALUE;
    Optional<Event.WalKept> lastLook = Optional.empty();

    /** @param givenUp is told of each slot that the core gives up, as {@link #lastLook} has it */
    WalDisk(Host host, long capacityBytes, long sizeBytes, boolean limitIsSet, Consumer<Event.KeptWal> givenUp) {
        this.host = host;
        this.capacityBytes = capacityBytes;
        this.sizeBytes = sizeBytes;
        this.limitIsSet = limitIsSet;
        this.givenUp = givenUp;
        world = host.world;
        redo = end();
    }

    private long end() {
        return host.postgres.wal().end();
    }

    long oldest() {
        return oldest;
    }

    long redo() {
        return redo;
    }

    long availableBytes() {
        return Math.max(0, capacityBytes - (end() - oldest));
    }

    Optional<Long> position(String slot) {
        return Optional.ofNullable(slots.get(slot)).map(Slot::position);
    }

    /** Makes the slot if it is missing, and moves it forward. */
    void keep(String name, Use use, long position, boolean isRead) {
        var slot = slots.get(name);
        if (slot == null && host.postgres.isPrimary() && redo < requestedAt) return;
        if (slot == null) {
            boolean isHere = position >= oldest && (isRead || !host.postgres.isPrimary());
            slot = new Slot(use, isHere ? position : redo, world.nowMillis);
        }
        slots.put(name, new Slot(use, Math.max(slot.position(), Math.min(position, end())),
                isRead ? world.nowMillis : slot.readMillis()));
    }

    void drop(String name) {
        slots.remove(name);
    }

    /** A clone has no slots, and no old WAL. */
    void empty() {
        slots.clear();
        restartpoint(end());
    }

    /** A primary begins and ends its checkpoints. */
    void checkpoint() {
        if (checkpoint.isPresent() && world.nowMillis >= checkpoint.get().endsMillis()) {
            redo = checkpoint.get().redo();
            removeTo(checkpoint.get().removesTo());
            checkpoint = Optional.empty();
        }
        boolean isDue = redo < requestedAt || end() - redo >= MAX_WAL_BYTES / 2;
        if (checkpoint.isEmpty() && isDue)
            checkpoint = Optional.of(new Checkpoint(end(), needed(), world.nowMillis + CHECKPOINT_MILLIS));
    }

    /** A standby makes a restartpoint when it has the primary's checkpoint. */
    void restartpoint(long primarysRedo) {
        if (primarysRedo <= end() || end() - redo >= MAX_WAL_BYTES / 2) redo = Math.min(primarysRedo, end());
        removeTo(needed());
    }

    private long needed() {
        return slots.values().stream().mapToLong(Slot::position).reduce(unarchived, Math::min);
    }

    private void removeTo(long position) {
        oldest = Math.max(oldest, segmentOf(Math.min(position, redo)));
    }

    private static long segmentOf(long position) {
        return position - position % SEGMENT_BYTES;
    }

    long bytesFrom(long position) {
        return Math.max(0, end() - Math.max(oldest, segmentOf(position)));
    }

    /** The assistant looks at the disk, and tells the core. */
    void look() {
        var kept = new ArrayList<Event.KeptWal>();
        slots.forEach((name, slot) -> kept.add(new Event.KeptWal(name, bytesFrom(slot.position()),
                slot.use() != Use.USER, slot.use() == Use.NODE, slot.readMillis() == world.nowMillis,
                slot.use() == Use.NODE ? world.nowMillis - slot.readMillis() : 0)));
        var disk = new Event.WalDisk(sizeBytes, availableBytes(), Math.max(0, end() - oldest), LEAST_BYTES,
                SEGMENT_BYTES, MAX_WAL_BYTES, 0, limitIsSet);
        lastLook = Optional.of(
                new Event.WalKept(world.nowMillis, disk, bytesFrom(unarchived), bytesFrom(redo), List.copyOf(kept)));
        host.give(lastLook.get());
    }

    void makeRoom(Action.MakeRoom answer) {
        if (answer.slots().isEmpty() || lastLook.filter(look -> look.lookId() == answer.lookId()).isEmpty()) return;
        for (var kept : lastLook.get().slots()) {
            if (!answer.slots().contains(kept.slot())) continue;
            givenUp.accept(kept);
            slots.remove(kept.slot());
        }
        if (!host.postgres.isPrimary()) removeTo(needed());
        else if (answer.atOnce()) requestedAt = end() + 1;
    }
}
