package pgreplica.codec;

import java.util.SortedMap;
import java.util.TreeMap;
import pgreplica.base.Lsn;
import pgreplica.http.Facts;
import pgreplica.http.HealthPort;
import pgreplica.http.Page;
import pgreplica.http.Table;
import pgreplica.http.Verdict;

/** Reads the question of the health port's worker, which http/answer.c writes, and has it answered. */
public final class HttpCodec {
    /** No event has this tag. */
    private static final int TAG = 128;
    private static final int MOST_ITEMS = 100_000;

    private HttpCodec() {}

    public static boolean isQuestion(byte[] bytes) {
        return bytes.length > 0 && (bytes[0] & 0xff) == TAG;
    }

    /** The bytes to send to the client; none while its request is not complete. */
    public static byte[] answer(byte[] question) {
        var in = new ByteReader(question).skip(1);
        var received = text(in);
        var port = new HealthPort(verdict(in), verdict(in), facts(in), new Page(text(in), in.str()));
        in.finish();
        var response = port.respond(received);
        var bytes = new byte[response.length()];
        for (int i = 0; i < bytes.length; i++) bytes[i] = (byte) response.charAt(i);
        return bytes;
    }

    private static Verdict verdict(ByteReader in) {
        return new Verdict(in.number(), text(in));
    }

    private static Facts facts(ByteReader in) {
        return new Facts(new Facts.Names(text(in), text(in), text(in), text(in), text(in), in.i64()), in.i64(),
                new Facts.Server(in.bool(), in.bool(), in.bool(), in.bool(), in.bool(), in.bool(), in.i64(), in.i64()),
                new Facts.Wal(in.i64(), new Lsn(in.i64()), new Lsn(in.i64()), in.i64()),
                new Facts.Worker(in.bool(), in.i64(), in.i64(), in.i64()), in.i64(), tables(in));
    }

    /** Each page of shared memory is empty, or holds tables as the action Publish has them. */
    private static SortedMap<String, Table> tables(ByteReader in) {
        var tables = new TreeMap<String, Table>();
        for (int pages = in.count(MOST_ITEMS); pages > 0; pages--) {
            var page = in.part(in.number());
            for (int left = page.remaining() == 0 ? 0 : page.count(MOST_ITEMS); left > 0; left--) {
                tables.put(text(page), table(page));
            }
        }
        return tables;
    }

    private static Table table(ByteReader in) {
        var columns = in.list(MOST_ITEMS, HttpCodec::text);
        var rows = in.list(MOST_ITEMS, row -> row.list(MOST_ITEMS, HttpCodec::text));
        for (var row : rows) {
            if (row.size() != columns.size()) throw new Malformed("a row that does not fit the columns of its table");
        }
        return new Table(columns, rows);
    }

    /** One {@code char} for each byte. */
    private static String text(ByteReader in) {
        var bytes = in.bytes();
        var characters = new char[bytes.length];
        for (int i = 0; i < bytes.length; i++) characters[i] = (char) (bytes[i] & 0xff);
        return new String(characters);
    }
}
