package pgreplica.entry;

import java.util.Iterator;
import java.util.NoSuchElementException;
import org.teavm.interop.Address;
import org.teavm.interop.Function;
import pgreplica.rejoin.Call;
import pgreplica.rejoin.Host;

/** Calls the function of rejoin/attempt.c. Words cross as C strings, one behind the other. */
final class NativeHost implements Host {
    /** Returns the error and the length of the words, as two ints, and the words behind them. */
    abstract static class CallFunction extends Function {
        abstract Address call(Address words, int count);
    }

    private static final int HEADER = 8;

    private final CallFunction function;

    NativeHost(CallFunction function) {
        this.function = function;
    }

    @Override
    public Reply call(Call call, String... arguments) {
        var words = new StringBuilder(call.name()).append('\0');
        for (var argument : arguments) words.append(argument).append('\0');
        var bytes = new byte[words.length()];
        for (int i = 0; i < bytes.length; i++) bytes[i] = (byte) words.charAt(i);
        // The array cannot move during the call, since nothing is allocated.
        long reply = function.call(Address.ofData(bytes), arguments.length + 1).toLong();
        return new Words(reply);
    }

    /** An address of C is kept as a number, which the collector leaves alone. */
    private record Words(long reply) implements Reply {
        @Override
        public int error() {
            return Address.fromLong(reply).getInt();
        }

        @Override
        public Iterator<String> iterator() {
            return new Reading(reply + HEADER, reply + HEADER + Address.fromLong(reply + 4).getInt());
        }
    }

    private static final class Reading implements Iterator<String> {
        private long at;
        private final long end;

        Reading(long at, long end) {
            this.at = at;
            this.end = end;
        }

        @Override
        public boolean hasNext() {
            return at < end;
        }

        @Override
        public String next() {
            if (!hasNext()) throw new NoSuchElementException();
            int length = 0;
            while (Address.fromLong(at + length).getByte() != 0) length++;
            var characters = new char[length];
            for (int i = 0; i < length; i++) characters[i] = (char) (Address.fromLong(at + i).getByte() & 0xff);
            at += length + 1;
            return new String(characters);
        }
    }
}
