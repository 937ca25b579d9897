package pgreplica.harness;

/** A row of the ledger whose COMMIT got no answer, with the token of its transaction. */
public record CommitInDoubt(long connection, long id, String token) {

    public boolean wasCommitted(Node primary) {
        return primary.sql("select pg_replica.was_committed('" + token + "')").single().equals("t");
    }

    public boolean isOn(Node node) {
        return !node
                .sql(Blueprint.APPLICATION, "select from ledger where connection = " + connection + " and id = " + id)
                .values().isEmpty();
    }
}
