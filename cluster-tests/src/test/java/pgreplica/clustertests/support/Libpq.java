package pgreplica.clustertests.support;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.util.List;
import java.util.stream.Stream;

import pgreplica.harness.wire.Target;

/** A connection that reports what PQexec() reports, as psycopg, PDO, DBD::Pg and Ruby's pg do. */
@SuppressWarnings("restricted")
public final class Libpq implements AutoCloseable {
    /** The outcome of a statement whose connection has ended without an SQLSTATE. */
    public static final String LOST = "lost";

    private static final SymbolLookup LIBRARY = SymbolLookup.libraryLookup("libpq.so.5", Arena.global());
    private static final int PG_DIAG_SQLSTATE = 'C';

    private final Arena arena = Arena.ofAuto();
    private final Object connection;

    public Libpq(Target target) {
        connection = call("PQconnectdb", FunctionDescriptor.of(ADDRESS, ADDRESS),
                arena.allocateFrom("host='%s' port=%d dbname='%s' user='%s' password='%s'".formatted(target.host(),
                        target.port(), target.database(), target.user(), target.password())));
        if (isOpen()) return;
        var cause = text(call("PQerrorMessage", FunctionDescriptor.of(ADDRESS, ADDRESS), connection));
        close();
        throw new AssertionError(cause);
    }

    /** The SQLSTATE of each statement; 00000 is success. */
    public List<String> run(String... statements) {
        return Stream.of(statements).map(this::outcome).toList();
    }

    private String outcome(String sql) {
        var result = call("PQexec", FunctionDescriptor.of(ADDRESS, ADDRESS, ADDRESS), connection,
                arena.allocateFrom(sql));
        var state = call("PQresultErrorField", FunctionDescriptor.of(ADDRESS, ADDRESS, JAVA_INT), result,
                PG_DIAG_SQLSTATE);
        try {
            if (!state.equals(MemorySegment.NULL)) return text(state);
            return isOpen() ? "00000" : LOST;
        } finally {
            call("PQclear", FunctionDescriptor.ofVoid(ADDRESS), result);
        }
    }

    private boolean isOpen() {
        return call("PQstatus", FunctionDescriptor.of(JAVA_INT, ADDRESS), connection).equals(0);
    }

    @Override
    public void close() {
        call("PQfinish", FunctionDescriptor.ofVoid(ADDRESS), connection);
    }

    private static String text(Object pointer) {
        return ((MemorySegment) pointer).reinterpret(Long.MAX_VALUE).getString(0);
    }

    private static Object call(String function, FunctionDescriptor signature, Object... arguments) {
        try {
            return Linker.nativeLinker().downcallHandle(LIBRARY.findOrThrow(function), signature)
                    .invokeWithArguments(arguments);
        } catch (Throwable failure) {
            throw new AssertionError(function, failure);
        }
    }
}
