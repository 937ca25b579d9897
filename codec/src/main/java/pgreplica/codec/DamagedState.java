package pgreplica.codec;

/** A file of the state directory cannot be read as this node wrote it. The node must not vote; an operator decides. */
public final class DamagedState extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public DamagedState(String file, String what) {
        this(file, what, "if it cannot be restored, empty the state directory and let the cluster readmit this node");
    }

    DamagedState(String file, String what, String advice) {
        super("file \"" + file + "\" of the state directory cannot be used: " + what + "; " + advice);
    }
}
