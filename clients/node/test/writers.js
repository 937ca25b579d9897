// The pool and what builds on it write rows until they are ended, and go on after each error. PrintedClients runs this.
// With names as arguments, only these writers run.
import { setTimeout } from 'node:timers/promises';
import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from '@prisma/client';
import postgres from '@prisma/orm-postgres/runtime';
import { drizzle } from 'drizzle-orm/node-postgres';
import Knex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import { Pool } from 'pg-replica-pool';
import { contract } from './contract.js';

const url = process.env.CLUSTER_URL;

/** Each writer has a pool of its own, so that none of them cleans up for another. */
function newPool() {
    const pool = new Pool({ connectionString: url });
    return pool;
}

/** @type {Record<string, (pool: Pool) => () => Promise<unknown>>} */
const writers = {
    pg: (pool) => () => pool.query("INSERT INTO followed (client) VALUES ('pg')"),
    knex(pool) {
        const knex = Knex({ client: 'pg', connectionPool: pool });
        return () => knex.transaction((tx) => tx('followed').insert({ client: 'knex' }));
    },
    kysely(pool) {
        const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) });
        return () =>
            kysely.transaction().execute((tx) => tx.insertInto('followed').values({ client: 'kysely' }).execute());
    },
    drizzle(pool) {
        const db = drizzle({ client: pool });
        return () => db.transaction((tx) => tx.execute("INSERT INTO followed (client) VALUES ('drizzle')"));
    },
    prisma(pool) {
        const prisma = postgres({ contract, pg: pool });
        return () => prisma.transaction((tx) => tx.orm.public.Followed.create({ client: 'prisma' }));
    },
    prisma7(pool) {
        const prisma = new PrismaClient({ adapter: new PrismaPg(pool) });
        return () => prisma.$transaction((tx) => tx.followed.create({ data: { client: 'prisma7' } }));
    },
};

await Promise.all(
    (process.argv.length > 2 ? process.argv.slice(2) : Object.keys(writers)).map(async (name) => {
        const write = writers[name](newPool());
        for (;;) {
            await write().catch((error) => console.log(`${name}: ${error}`));
            await setTimeout(50);
        }
    }),
);
