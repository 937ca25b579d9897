package pgreplica.codec;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import pgreplica.base.NodeId;
import pgreplica.node.message.Settings;
import pgreplica.node.message.Settings.ListedNode;

/** Reads the list of nodes in a status, which {@link Settings#listText} has made. */
final class NodeListText {
    private NodeListText() {}

    /** Parses a list of nodes, and leaves out malformed entries. */
    static List<ListedNode> read(String text) {
        var nodes = new ArrayList<ListedNode>();
        for (var entry : Words.split(text, ',', Integer.MAX_VALUE)) readOne(entry).ifPresent(nodes::add);
        return nodes;
    }

    /** {@code name=host:port/raftport}; an IPv6 host has colons of its own. */
    private static Optional<ListedNode> readOne(String entry) {
        int equals = entry.indexOf('=');
        int colon = entry.lastIndexOf(':');
        int slash = entry.lastIndexOf('/');
        if (equals < 1 || colon <= equals + 1 || slash < colon) return Optional.empty();
        int port = port(entry, colon + 1, slash);
        int raftPort = port(entry, slash + 1, entry.length());
        if (port == 0 || raftPort == 0) return Optional.empty();
        return Optional.of(new ListedNode(new NodeId(entry.substring(0, equals)), entry.substring(equals + 1, colon),
                port, raftPort));
    }

    /** The port number in this part of the text; 0 if there is none. */
    private static int port(String text, int begin, int end) {
        int port = 0;
        for (int i = begin; i < end; i++) {
            char digit = text.charAt(i);
            if (digit < '0' || digit > '9') return 0;
            port = port * 10 + digit - '0';
            if (port > 65_535) return 0;
        }
        return port;
    }
}
