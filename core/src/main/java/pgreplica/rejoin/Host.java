package pgreplica.rejoin;

/** The C side of the helper process. All texts have one {@code char} for each byte, since file names are bytes. */
public interface Host {
    Reply call(Call call, String... arguments);

    /** The words of a reply stay in the host's memory until the attempt ends, so a long list takes no heap. */
    interface Reply extends Iterable<String> {
        /** 0 for success or yes. Otherwise {@code errno}, or -1; the first word then says why. */
        int error();

        default boolean isGood() {
            return error() == 0;
        }

        /** Empty if there is none. */
        default String first() {
            var words = iterator();
            return words.hasNext() ? words.next() : "";
        }
    }
}
