package pgreplica.entry;

import org.teavm.interop.Address;
import org.teavm.interop.Function;
import pgreplica.warm.Host;

/** Calls the function of warm/calls.c. */
final class NativeWarmHost implements Host {
    abstract static class CallFunction extends Function {
        abstract long call(int call, Address data, int size, long first, long second);
    }

    private final CallFunction function;

    NativeWarmHost(CallFunction function) {
        this.function = function;
    }

    @SuppressWarnings("EnumOrdinal") // NativeWarmHostTest holds the order against the header.
    @Override
    public long call(Call call, byte[] data, long first, long second) {
        int number = call.ordinal();
        // The array cannot move during the call, since nothing is allocated.
        return function.call(number, Address.ofData(data), data.length, first, second);
    }
}
