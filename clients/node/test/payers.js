// Each way to commit that a query builder's guide shows. CommitsInDoubtTest runs this, as its PayingProgram describes.
import { createInterface } from 'node:readline';
import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from '@prisma/client';
import postgres from '@prisma/orm-postgres/runtime';
import { drizzle } from 'drizzle-orm/node-postgres';
import Knex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import pg from 'pg';
import { Pool } from 'pg-replica-pool';
import { contract } from './contract.js';

const PATIENCE_MILLIS = 600_000;

function newPool() {
    const config = { connectionString: process.env.CLUSTER_URL, max: 2 };
    if (!process.env.PLAIN) return new Pool({ ...config, resolveCommits: true, resolveTimeoutMillis: PATIENCE_MILLIS });
    return new pg.Pool(config).on('error', () => {}).on('connect', (client) => client.on('error', () => {}));
}

const newKnex = () => Knex({ client: 'pg', connectionPool: newPool(), log: { warn: console.error } });
const newKysely = () => new Kysely({ dialect: new PostgresDialect({ pool: newPool() }) });
const newPrisma7 = () =>
    new PrismaClient({
        adapter: new PrismaPg(newPool()),
        transactionOptions: { timeout: PATIENCE_MILLIS, maxWait: PATIENCE_MILLIS },
    });

/** @type {Record<string, () => (id: string) => Promise<unknown>>} */
const ways = {
    pg() {
        const pool = newPool();
        return async (id) => {
            const client = await pool.connect();
            try {
                await client.query('BEGIN');
                await client.query('INSERT INTO payments VALUES ($1)', [id]);
                await client.query('COMMIT');
            } catch (error) {
                await client.query('ROLLBACK');
                throw error;
            } finally {
                client.release();
            }
        };
    },
    'Knex.callback'() {
        const knex = newKnex();
        return (id) => knex.transaction((trx) => trx('payments').insert({ id }));
    },
    'Knex.commitInCallback'() {
        const knex = newKnex();
        return (id) =>
            knex.transaction((trx) => {
                knex('payments').transacting(trx).insert({ id }).then(trx.commit).catch(trx.rollback);
            });
    },
    'Knex.byHand'() {
        const knex = newKnex();
        return async (id) => {
            const trx = await knex.transaction();
            try {
                await trx('payments').insert({ id });
                await trx.commit();
                await trx.executionPromise;
            } catch (error) {
                await trx.rollback();
                throw error;
            }
        };
    },
    'Kysely.callback'() {
        const kysely = newKysely();
        return (id) => kysely.transaction().execute((trx) => trx.insertInto('payments').values({ id }).execute());
    },
    'Kysely.byHand'() {
        const kysely = newKysely();
        return async (id) => {
            const trx = await kysely.startTransaction().execute();
            try {
                await trx.insertInto('payments').values({ id }).execute();
                await trx.commit().execute();
            } catch (error) {
                await trx.rollback().execute();
                throw error;
            }
        };
    },
    Drizzle() {
        const db = drizzle({ client: newPool() });
        return (id) => db.transaction((tx) => tx.execute(`INSERT INTO payments VALUES ('${id}')`));
    },
    Prisma() {
        const prisma = postgres({ contract, pg: newPool() });
        return (id) => prisma.transaction((tx) => tx.orm.public.Payment.create({ id }));
    },
    'Prisma7.callback'() {
        const prisma = newPrisma7();
        return (id) => prisma.$transaction((tx) => tx.payments.create({ data: { id } }));
    },
    'Prisma7.batch'() {
        const prisma = newPrisma7();
        return (id) =>
            prisma.$transaction([
                prisma.payments.create({ data: { id } }),
                prisma.receipts.create({ data: { payment: id } }),
            ]);
    },
    'Prisma7.nested'() {
        const prisma = newPrisma7();
        return (id) => prisma.payments.create({ data: { id, receipts: { create: {} } } });
    },
};

/** @type {(error: any) => string} Drizzle and Prisma wrap the pool's error. */
function stateOf(error) {
    if (error.code === 'RUNTIME.TRANSACTION_COMMIT_FAILED') return error.cause.sqlState;
    return error.code === 'P2034' ? '40001' : (error.code ?? error.cause?.originalCode ?? error.cause?.code);
}

const payers = new Map(Object.entries(ways).map(([name, begin]) => [name, begin()]));
console.log('payers', ...payers.keys());
for await (const line of createInterface({ input: process.stdin })) {
    const [name, id] = line.split(' ');
    Promise.resolve(payers.get(name)?.(id)).then(
        () => console.log(id, 'committed'),
        (error) => console.log(id, `${stateOf(error)} ${error}`.replaceAll('\n', ' ')),
    );
}
process.exit();
