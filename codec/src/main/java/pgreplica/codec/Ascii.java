package pgreplica.codec;

/** Only printable ASCII is encoded: the C build and the JVM agree on it, and no log line can be forged with it. */
final class Ascii {
    private Ascii() {}

    static boolean isPrintable(int character) {
        return character >= 0x20 && character < 0x7f;
    }
}
