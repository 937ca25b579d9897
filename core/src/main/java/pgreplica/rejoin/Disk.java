package pgreplica.rejoin;

import java.util.List;
import java.util.Optional;

/** Files and directories. A change that does not succeed ends the attempt, unless it is only tried. */
record Disk(Host host) {
    /** Values of errno, which are the same on every Linux. */
    static final int NO_SUCH_FILE = 2;
    static final int NO_PERMISSION = 13;
    static final int BUSY = 16;
    static final int EXISTS = 17;
    static final int OTHER_DEVICE = 18;

    /**
     * The errors that answer a question with "no": -1, EPERM, ENOENT, ENXIO, EACCES, ENOTDIR, EISDIR, EINVAL, EFBIG,
     * ENAMETOOLONG and ELOOP. After any other, such as EIO, the answer is not known.
     */
    private static final List<Integer> MEANS_NO = List.of(-1, 1, NO_SUCH_FILE, 6, NO_PERMISSION, 20, 21, 22, 27, 36,
            40);

    private static final int TYPE_BITS = 0xF000;
    private static final int DIRECTORY = 0x4000;

    record Status(long mode, long size, long device, long inode, long changedNanos) {
        long permissions() {
            return mode & ~TYPE_BITS;
        }
    }

    /** The errors that are "borne" do not end the attempt. Returns the error, or 0. */
    int change(Call call, String verb, List<Integer> borne, String... arguments) {
        var reply = host.call(call, arguments);
        if (!reply.isGood() && !borne.contains(reply.error())) throw failed(verb, arguments[0], reply);
        return reply.error();
    }

    Host.Reply must(Call call, String verb, String... arguments) {
        var reply = host.call(call, arguments);
        if (!reply.isGood()) throw failed(verb, arguments[0], reply);
        return reply;
    }

    boolean tried(Call call, String... arguments) {
        return host.call(call, arguments).isGood();
    }

    private static Failed failed(String verb, String path, Host.Reply reply) {
        return new Failed("could not " + verb + " \"" + path + "\": " + reply.first());
    }

    /** What seems absent is taken to have moved already, or is replaced. So a disk that fails ends the attempt. */
    private Host.Reply ask(Call call, String path) {
        var reply = host.call(call, path);
        if (!reply.isGood() && !MEANS_NO.contains(reply.error())) throw failed("examine", path, reply);
        return reply;
    }

    boolean exists(String path) {
        var reply = ask(Call.EXISTS, path);
        if (reply.error() == NO_PERMISSION) throw failed("examine", path, reply);
        return reply.isGood();
    }

    Optional<Status> status(String path) {
        var reply = ask(Call.EXAMINE, path);
        return reply.isGood() ? Optional.of(status(reply)) : Optional.empty();
    }

    Status examine(String path) {
        return status(must(Call.EXAMINE, "examine", path));
    }

    private static Status status(Host.Reply reply) {
        var scan = new Scan(reply.first());
        return new Status(scan.number(), scan.number(), scan.number(), scan.number(), scan.number());
    }

    /** -1 if there is no such file. */
    long size(String path) {
        return status(path).map(Status::size).orElse(-1L);
    }

    boolean isDirectory(String path) {
        return status(path).filter(status -> (status.mode() & TYPE_BITS) == DIRECTORY).isPresent();
    }

    boolean isLink(String path) {
        return ask(Call.READ_LINK, path).isGood();
    }

    boolean mayEmpty(String directory) {
        return ask(Call.MAY_EMPTY, directory).isGood();
    }

    boolean isSame(String path, String other) {
        var one = status(path);
        return one.isPresent() && status(other)
                .filter(two -> two.device() == one.get().device() && two.inode() == one.get().inode()).isPresent();
    }

    /** The result of READ_LINK or RESOLVE; empty if there is none. */
    String target(Call call, String path) {
        var reply = ask(call, path);
        return reply.isGood() ? reply.first() : "";
    }

    String resolve(String path) {
        return must(Call.RESOLVE, "examine", path).first();
    }

    /** The names are read first, so the caller may remove and rename entries. */
    Iterable<String> list(String directory) {
        return must(Call.LIST, "read", directory);
    }

    /** The result of LIST or READ; nothing if there is no such directory or file. */
    Iterable<String> ifAny(Call call, String path) {
        var reply = ask(call, path);
        return reply.isGood() ? reply : List.of();
    }

    /** The result of TREE_SIZE or FREE_SPACE; 0 if the call fails. */
    long bytes(Call call, String path) {
        return new Scan(host.call(call, path).first()).number();
    }

    void rename(String from, String to) {
        must(Call.RENAME, "move", from, to);
    }

    void link(String path, String target) {
        must(Call.SYMLINK, "link", path, target);
    }

    void makeDirectory(String path) {
        must(Call.MAKE_DIRECTORY, "make directory", path);
    }

    void removeTree(String path) {
        must(Call.REMOVE_TREE, "remove", path);
    }

    void sync(String path) {
        must(Call.SYNC, "fsync", path);
    }

    void syncTree(String path) {
        must(Call.SYNC_TREE, "fsync", path);
    }
}
