package pgreplica.http;

import java.util.List;

/**
 * A client's request, as far as it came. Only the first line matters. Headers are waited for and not read: no answer
 * depends on them, and none of them can ask for anything.
 */
sealed interface Request {
    /** The request line and all headers, as PGR_HTTP_REQUEST_MAX in the host. Browsers send a few hundred bytes. */
    int MOST_BYTES = 8192;
    int LONGEST_TARGET = 255;

    record Incomplete() implements Request {}

    record Refused(String method, int status, String reason) implements Request {}

    /** The path ends before the question mark. */
    record Valid(String method, String path) implements Request {}

    static Request read(String received) {
        // TLS, a Postgres client or noise may never send the end of a line.
        if (!isText(received)) return new Refused("GET", 400, "this port speaks HTTP, without TLS");
        if (received.contains("\n\n") || received.contains("\n\r\n")) {
            var line = received.substring(0, received.indexOf('\n'));
            return ofLine(line.endsWith("\r") ? line.substring(0, line.length() - 1) : line);
        }
        if (received.length() < MOST_BYTES) return new Incomplete();
        return new Refused("GET", 431, "the request and its headers are too long");
    }

    private static boolean isText(String received) {
        for (int i = 0; i < received.length(); i++) {
            char c = received.charAt(i);
            if (c == 0x7f || (c < ' ' && c != '\r' && c != '\n' && c != '\t')) return false;
        }
        return true;
    }

    private static Request ofLine(String line) {
        int target = line.indexOf(' ') + 1;
        int version = line.indexOf(' ', target);
        if (version < 0 || line.length() - version != " HTTP/1.x".length() || !line.startsWith(" HTTP/1.", version)) {
            return new Refused("GET", 400, "the first line is not one of HTTP/1.0 or HTTP/1.1");
        }
        var method = line.substring(0, target - 1);
        // HAProxy's httpchk sends OPTIONS.
        if (!List.of("GET", "HEAD", "OPTIONS").contains(method)) {
            return new Refused("GET", 405, "only GET, HEAD and OPTIONS: nothing can be changed here");
        }
        return ofTarget(method, line.substring(target, version));
    }

    private static Request ofTarget(String method, String target) {
        if (!target.startsWith("/")) return new Refused(method, 400, "the path must begin with a slash");
        if (target.length() > LONGEST_TARGET) return new Refused(method, 400, "the path is too long");
        for (int i = 0; i < target.length(); i++) {
            if (target.charAt(i) <= ' ' || target.charAt(i) > '~') {
                return new Refused(method, 400, "the path holds what is not printable ASCII");
            }
        }
        // Clients put paths behind addresses that end with a slash.
        int start = 0;
        while (target.startsWith("//", start)) start++;
        int mark = target.indexOf('?');
        return new Valid(method, target.substring(start, mark < 0 ? target.length() : mark));
    }
}
