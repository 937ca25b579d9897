package pgreplica.warm;

import java.util.Arrays;
import pgreplica.warm.Host.Call;

/**
 * The memory that the host and each cgroup above this process can spare: three quarters of what is free, or holds files
 * that nobody uses. The listed pages look used, since each round touches them, so they are added.
 */
final class Room {
    /** Version 1 of cgroups shows a higher number where there is no limit. */
    private static final long NO_LIMIT = 1L << 60;

    private final Host host;
    private final long heldBytes;
    private final byte[] buffer = new byte[16_384];

    /** How much the listed pages may take in all. */
    long budgetBytes = NO_LIMIT;
    /** How much of that may be added now. Pages that have left the list may still be in memory. */
    long spareBytes = NO_LIMIT;

    Room(Host host, long heldBytes) {
        this.host = host;
        this.heldBytes = heldBytes;
        var memory = ask(Call.TEXT, "/proc/meminfo");
        limit(1024 * (field(memory, "MemFree:") + field(memory, "Inactive(file):")),
                1024 * field(memory, "Active(file):"));
        var groups = ask(Call.TEXT, "/proc/self/cgroup");
        if (groups.contains(":memory:")) {
            limitByGroups("/sys/fs/cgroup/memory", rest(groups, ":memory:"), "limit_in_bytes", "usage_in_bytes",
                    "total_");
        } else {
            limitByGroups("/sys/fs/cgroup", rest(groups, "\n0::"), "max", "current", "");
        }
    }

    /** A container sees its own cgroup at the root, whatever its path is. */
    private void limitByGroups(String mount, String path, String most, String usage, String prefix) {
        long request = request();
        for (var group = path + "/"; !group.isEmpty();) {
            group = group.substring(0, Math.max(0, group.lastIndexOf('/')));
            var files = mount + group + "/memory.";
            long used = number(ask(Call.TEXT, files + usage), -1);
            if (used < 0) continue;
            long limit = Math.min(number(ask(Call.TEXT, files + most), NO_LIMIT),
                    number(ask(Call.TEXT, files + "high"), NO_LIMIT));
            var stat = ask(Call.TEXT, files + "stat");
            limit((limit < NO_LIMIT ? limit : request) - used + field(stat, prefix + "inactive_file "),
                    field(stat, prefix + "active_file "));
            request = NO_LIMIT; // It is the container's, and not that of a cgroup above it.
        }
    }

    /** Kubernetes evicts those pods first that use more than they have requested, and counts used files as memory. */
    private long request() {
        boolean isPod = !ask(Call.VARIABLE, "KUBERNETES_SERVICE_HOST").trim().isEmpty();
        return number(ask(Call.VARIABLE, "PGREPLICA_MEMORY_REQUEST"), isPod ? 0 : NO_LIMIT);
    }

    private void limit(long unusedBytes, long activeBytes) {
        spareBytes = Math.min(spareBytes, Math.max(0, unusedBytes / 4 * 3));
        budgetBytes = Math.min(budgetBytes, Math.max(0, (unusedBytes + Math.min(heldBytes, activeBytes)) / 4 * 3));
    }

    /** The text, with a line break before its first line, too. */
    private String ask(Call call, String name) {
        Arrays.fill(buffer, (byte) 0);
        for (int i = 0; i < name.length(); i++) buffer[i] = (byte) name.charAt(i);
        long length = host.call(call, buffer, 0, 0);
        var text = new StringBuilder("\n");
        for (int i = 0; i < length; i++) text.append((char) (buffer[i] & 0xff));
        return text.append('\n').toString();
    }

    private static long field(String text, String name) {
        return number(rest(text, "\n" + name), 0);
    }

    /** What follows these words in their line. */
    private static String rest(String text, String words) {
        int at = text.indexOf(words);
        return at < 0 ? "" : text.substring(at + words.length(), text.indexOf('\n', at + words.length()));
    }

    private static long number(String text, long otherwise) {
        var word = text.trim();
        int digits = 0;
        while (digits < word.length() && word.charAt(digits) >= '0' && word.charAt(digits) <= '9') digits++;
        return digits == 0 || digits > 18 ? otherwise : Long.parseLong(word.substring(0, digits));
    }
}
