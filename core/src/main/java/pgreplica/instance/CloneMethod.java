package pgreplica.instance;

import pgreplica.base.SharedNumbers;

/** What becomes of a node's old data when it is told to take a copy. */
public enum CloneMethod {
    /** It is removed when the copy is complete (P8). */
    BESIDE(SharedNumbers.Method.BESIDE),
    /** It is removed first, on an operator's word: the disk has no room for both. */
    IN_PLACE(SharedNumbers.Method.IN_PLACE),
    /** It only lacks WAL, and stays if the archive has that. Otherwise as {@link #BESIDE}. */
    ARCHIVE_FIRST(SharedNumbers.Method.ARCHIVE_FIRST);

    private final int number;

    CloneMethod(int number) {
        this.number = number;
    }

    public int number() {
        return number;
    }

    /** A method of a later release counts as the safest one. */
    public static CloneMethod of(long number) {
        return number == IN_PLACE.number ? IN_PLACE : number == ARCHIVE_FIRST.number ? ARCHIVE_FIRST : BESIDE;
    }
}
