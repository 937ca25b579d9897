import pg from 'pg';

/** A pg.Pool whose new connections go to the server that takes writes. */
export class Pool extends pg.Pool {
    /** `connectionString` names all servers, as `pg_replica.url()` does. The other options are those of pg.Pool. */
    constructor(config: pg.PoolConfig);
}
