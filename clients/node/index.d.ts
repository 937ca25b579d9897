import pg from 'pg';

export interface PoolConfig extends pg.PoolConfig {
    /**
     * If the connection is lost during COMMIT, the pool asks the primary for the outcome. COMMIT then succeeds, or fails
     * with the code 40001 if the transaction was not committed, or with 08007 if that is not known.
     */
    resolveCommits?: boolean;
    /** For how long the pool asks. The default is `resolve_timeout` of the string, in seconds, or 30 s. */
    resolveTimeoutMillis?: number;
}

/** A pg.Pool whose new connections go to the server that takes writes. */
export class Pool extends pg.Pool {
    /** `connectionString` names all servers, as `pg_replica.url()` does. The other options are those of pg.Pool. */
    constructor(config: PoolConfig);
}
