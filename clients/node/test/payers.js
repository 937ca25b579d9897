// Each query builder commits numbered payments, and prints how each one ended. CommitsInDoubtTest runs this.
// A line on the standard input breaks all connections.
import { setTimeout } from 'node:timers/promises';
import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from '@prisma/client';
import { drizzle } from 'drizzle-orm/node-postgres';
import Knex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import { Pool } from 'pg-replica-pool';

const url = process.env.CLUSTER_URL;

/** @type {Set<import('pg').PoolClient>} */
const open = new Set();
process.stdin.on('end', process.exit).on('data', () => {
    for (const client of open) client.connection.stream.destroy();
    open.clear();
    console.log('broken');
});

function newPool() {
    const pool = new Pool({ connectionString: url, resolveCommits: true, resolveTimeoutMillis: 600_000 });
    return pool.on('connect', (client) => open.add(client));
}

/** @type {Record<string, (pool: Pool) => (id: string) => Promise<unknown>>} */
const payers = {
    Knex(pool) {
        const knex = Knex({ client: 'pg', connectionPool: pool });
        return (id) => knex.transaction((tx) => tx('payments').insert({ id }));
    },
    Kysely(pool) {
        const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) });
        return (id) => kysely.transaction().execute((tx) => tx.insertInto('payments').values({ id }).execute());
    },
    Drizzle(pool) {
        const db = drizzle({ client: pool });
        return (id) => db.transaction((tx) => tx.execute(`INSERT INTO payments VALUES ('${id}')`));
    },
    Prisma(pool) {
        const prisma = new PrismaClient({ adapter: new PrismaPg(pool) });
        const patient = { timeout: 3_600_000, maxWait: 3_600_000 };
        return (id) => prisma.$transaction((tx) => tx.$executeRaw`INSERT INTO payments VALUES (${id})`, patient);
    },
};

/** @type {(error: any) => string} Drizzle wraps the pool's error, and Prisma has a name of its own for 40001. */
const stateOf = (error) => error.code ?? error.cause?.originalCode ?? error.cause?.code;

await Promise.all(
    Object.entries(payers).map(async ([name, begin]) => {
        const pay = begin(newPool());
        for (let number = 1; ; number++) {
            const outcome = await pay(`${name}-${number}`).then(
                () => 'committed',
                (error) => `${stateOf(error)} ${`${error}`.replaceAll('\n', ' ')}`,
            );
            console.log(`${name}-${number} ${outcome}`);
            await setTimeout(outcome === 'committed' ? 10 : 100);
        }
    }),
);
