// CLUSTER_URL names the servers of a running cluster, whose database has the extension. ./dev clients starts one.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { after, before, test } from 'node:test';
import { Kysely, PostgresDialect } from 'kysely';
import { Pool } from 'pg-replica-pool';

const url = process.env.CLUSTER_URL ?? '';
const direct = new Pool({ connectionString: url });
before(() => direct.query('CREATE TABLE paid (id text UNIQUE DEFERRABLE INITIALLY DEFERRED)'));
after(() => direct.query('DROP TABLE paid').finally(() => direct.end()));

/**
 * A transaction that has written one row, on a connection through a relay to the primary.
 * @param {import('node:test').TestContext} t
 * @param {Partial<ConstructorParameters<typeof Pool>[0]>} [config]
 */
async function transaction(t, config, database = 'app') {
    const [primary] = (await direct.query('SELECT host(inet_server_addr()) AS host, inet_server_port() AS port')).rows;
    /** What the relay does with the next COMMIT. The server's side stays open, as after a network fault. */
    const relay = { loses: '', refuses: false };
    const server = net.createServer((near) => {
        if (relay.refuses) return near.destroy();
        const far = net.connect(primary).on('error', () => {});
        t.after(() => far.destroy());
        let loses = '';
        near.on('error', () => {}).on('data', (bytes) => {
            if (/(commit|end)\b/i.test(`${bytes}`) && bytes.length < 50) loses = relay.loses;
            if (loses === 'request') near.destroy();
            else far.write(bytes);
        });
        far.on('data', (bytes) => (loses === 'answer' ? near.destroy() : loses || near.write(bytes)));
        far.on('end', () => near.end());
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const connectionString = url.replace(/@.*/, `@127.0.0.1:${Object(server.address()).port}/${database}`);
    const pool = new Pool({ connectionString, resolveCommits: true, ssl: false, ...config });
    const client = await pool.connect();
    t.after(() => {
        client.release(true);
        server.close();
        return pool.end();
    });
    const id = randomUUID();
    await client.query('BEGIN');
    if (database === 'app') await client.query('INSERT INTO paid VALUES ($1)', [id]);
    const rows = async () => (await direct.query('SELECT FROM paid WHERE id = $1', [id])).rowCount;
    return { client, relay, id, rows };
}

for (const commit of ['COMMIT', 'commit;', ' END WORK /* traced */', { text: 'COMMIT', rowMode: 'array' }]) {
    test(`${JSON.stringify(commit)} returns normally if only its answer is lost`, async (t) => {
        const { client, relay, rows } = await transaction(t);
        relay.loses = 'answer';
        assert.equal((await client.query(commit)).command, 'COMMIT');
        assert.equal(await rows(), 1);
        await client.query('ROLLBACK');
        await assert.rejects(client.query('SELECT 1'), /not queryable/);
        await assert.rejects(client.query('COMMIT'), /not queryable/);
    });
}

test('an ordinary COMMIT is left as it is', async (t) => {
    const pool = new Pool({ connectionString: url, resolveCommits: true });
    t.after(() => pool.end());
    const client = await pool.connect();
    await client.query("BEGIN; INSERT INTO paid VALUES ('ordinary')");
    assert.equal((await client.query('COMMIT')).command, 'COMMIT');
    await client.query('BEGIN; SELECT 1 / 0').catch(() => {});
    assert.equal((await client.query('COMMIT')).command, 'ROLLBACK');
    client.release();
});

test('without the option a lost answer is an error, and the server reports no token', async (t) => {
    const { client, relay, rows } = await transaction(t, { resolveCommits: undefined });
    assert.equal(
        (await client.query('SHOW pg_replica.report_commit_token')).rows[0]['pg_replica.report_commit_token'],
        'off',
    );
    relay.loses = 'answer';
    await assert.rejects(client.query('COMMIT'), /Connection terminated/);
    assert.equal(await rows(), 1);
});

test('a COMMIT that never arrives fails with 40001, also in a callback', async (t) => {
    const { client, relay, rows } = await transaction(t);
    relay.loses = 'request';
    assert.equal(Object(await new Promise((resolve) => client.query('COMMIT', resolve))).code, '40001');
    assert.equal(await rows(), 0);
    await client.query('ROLLBACK');
});

test('a COMMIT on a connection that is lost already fails with 40001', async (t) => {
    const { client } = await transaction(t);
    client.connection.stream.destroy();
    await once(client, 'error');
    await assert.rejects(client.query('COMMIT'), { code: '40001' });
});

for (const statement of ['COMMIT', 'ROLLBACK; INSERT INTO paid VALUES (:id)']) {
    test(`after ${statement} no transaction is open, so a COMMIT on a lost connection gives no 40001`, async (t) => {
        const { client, id, rows } = await transaction(t);
        await client.query(statement.replace(':id', `'${id}'`));
        client.connection.stream.destroy();
        await once(client, 'error');
        await assert.rejects(client.query('COMMIT'), /not queryable/);
        assert.equal(await rows(), 1);
    });
}

for (const statement of ['COMMIT', 'COMMIT AND CHAIN']) {
    test(`a COMMIT that is queued behind a lost ${statement} gives no 40001`, async (t) => {
        const { client, relay, rows } = await transaction(t);
        relay.loses = 'answer';
        const first = client.query(statement).catch(() => {});
        await assert.rejects(client.query('COMMIT'), /Connection terminated/);
        await first;
        assert.equal(await rows(), 1);
    });
}

test('a COMMIT after a lost statement that has both written and committed gives no 40001', async (t) => {
    const { client, relay } = await transaction(t);
    await client.query('ROLLBACK AND CHAIN');
    relay.loses = 'answer';
    await assert.rejects(client.query("INSERT INTO paid VALUES ('both'); COMMIT"));
    await assert.rejects(client.query('COMMIT'), /not queryable/);
    assert.equal((await direct.query("SELECT FROM paid WHERE id = 'both'")).rowCount, 1);
});

test('a COMMIT after a lost statement gives 40001 if the server denies the commit', async (t) => {
    const { client, relay, rows } = await transaction(t);
    relay.loses = 'answer';
    await assert.rejects(client.query("SELECT 'no commit'"));
    await assert.rejects(client.query('COMMIT'), { code: '40001' });
    assert.equal(await rows(), 0);
});

test('resolves for a user with SET role who may not read pg_proc', async (t) => {
    const { client, relay } = await transaction(t, { resolveTimeoutMillis: 10_000 }, 'hardened');
    assert.equal((await client.query('SELECT current_user')).rows[0].current_user, 'payer');
    await client.query('NOTIFY paid');
    relay.loses = 'request';
    await assert.rejects(client.query('COMMIT'), { code: '40001' });
});

test('a user who may not turn the tokens on gets a warning, and a connection', async (t) => {
    const warnings = t.mock.method(process, 'emitWarning', () => {});
    await transaction(t, {}, 'locked');
    assert.match(`${warnings.mock.calls[0].arguments[0]}`, /permission denied for function set_config/);
});

test('a session that the server ends during COMMIT gives 40001', async (t) => {
    const first = await transaction(t);
    const { client } = await transaction(t);
    await client.query('INSERT INTO paid VALUES ($1)', [first.id]);
    const failed = assert.rejects(client.query('COMMIT'), (error) => {
        assert.deepEqual([Object(error).code, Object(error).cause.code], ['40001', '57P01']);
        return true;
    });
    const end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'transactionid'";
    while ((await direct.query(end)).rowCount === 0);
    await failed;
});

test('a COMMIT that exceeds query_timeout is resolved', async (t) => {
    const { client, relay, rows } = await transaction(t);
    relay.loses = 'answer in silence';
    await client.query(Object({ text: 'COMMIT', query_timeout: 1000 }));
    assert.equal(await rows(), 1);
});

test('an error of COMMIT itself is passed on, and the connection stays', async (t) => {
    const { client, id } = await transaction(t);
    await client.query('INSERT INTO paid VALUES ($1)', [id]);
    await assert.rejects(client.query('COMMIT'), { code: '23505' });
    await client.query('SELECT 1');
});

for (const statement of ['ROLLBACK AND CHAIN', 'SELECT 1 / 0']) {
    test(`after ${statement} there is nothing to commit, and nobody is asked`, async (t) => {
        const { client, relay } = await transaction(t);
        await client.query(statement).catch(() => {});
        Object.assign(relay, { loses: 'answer', refuses: true });
        await assert.rejects(client.query('COMMIT'), { code: '40001' });
    });
}

for (const pipeline of [false, true]) {
    test(`a first write that is not awaited gives no stale answer, with pipeline ${pipeline}`, async (t) => {
        const { client, relay, id, rows } = await transaction(t, Object({ pipeline }));
        await client.query('ROLLBACK AND CHAIN');
        client.query('INSERT INTO paid VALUES ($1)', [id]).catch(() => {});
        const committed = client.query('COMMIT');
        relay.loses = 'answer';
        if (pipeline) {
            client.connection.stream.destroy();
            await assert.rejects(committed, { code: '08007' });
        } else {
            await committed;
            assert.equal(await rows(), 1);
        }
    });
}

test('without a token the outcome is unknown', async (t) => {
    const { client, relay } = await transaction(t);
    await client.query("ROLLBACK; RESET ALL; BEGIN; INSERT INTO paid VALUES ('no token')");
    relay.loses = 'answer';
    await assert.rejects(client.query('COMMIT'), { code: '08007', message: /no commit token/ });
});

test('a ROLLBACK after 08007 raises no error, which would skip a handler or end the process', async (t) => {
    const { client, relay } = await transaction(t, { resolveTimeoutMillis: 300 });
    Object.assign(relay, { loses: 'answer', refuses: true });
    await assert.rejects(client.query('COMMIT'), { code: '08007' });
    client.query('ROLLBACK');
    assert.equal((await client.query('ROLLBACK')).command, 'ROLLBACK');
});

test('Kysely rolls back by hand after 08007 without an error', async (t) => {
    const { client, relay } = await transaction(t, { resolveTimeoutMillis: 300 });
    const lent = { query: client.query, release() {} };
    const dialect = new PostgresDialect({ pool: Object({ connect: async () => lent }) });
    const trx = await new Kysely({ dialect }).startTransaction().execute();
    Object.assign(relay, { loses: 'answer', refuses: true });
    await assert.rejects(trx.commit().execute(), { code: '08007' });
    await trx.rollback().execute();
});

test('without a primary the outcome is unknown, and the error has the token', async (t) => {
    const { client, relay } = await transaction(t, { resolveTimeoutMillis: 300 });
    Object.assign(relay, { loses: 'answer', refuses: true });
    const warnings = t.mock.method(process, 'emitWarning', () => {});
    const { code, message } = await client.query('COMMIT').catch((error) => error);
    assert.equal(code, '08007');
    const token = /commit token ([^)]+)/.exec(message)?.[1];
    assert(`${warnings.mock.calls[0].arguments[0]}`.includes(` ${token} `));
    assert((await direct.query('SELECT pg_replica.was_committed($1)', [token])).rows[0].was_committed);
});

test('a database without the extension gets a warning, and 08007 at once', async (t) => {
    const warned = once(process, 'warning');
    const { client, relay } = await transaction(t, { resolveTimeoutMillis: 3_600_000 }, 'bare');
    assert.match(`${await warned}`, /CREATE EXTENSION/);
    await client.query('NOTIFY paid');
    relay.loses = 'answer';
    await assert.rejects(client.query('COMMIT'), { code: '08007', message: /CREATE EXTENSION/ });
});
