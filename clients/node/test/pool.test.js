// CLUSTER_URL names the servers of a running cluster, with a user and a password. ./dev clients starts one.
import assert from 'node:assert/strict';
import { pbkdf2 } from 'node:crypto';
import dns from 'node:dns';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import net from 'node:net';
import { test } from 'node:test';
import QueryStream from 'pg-query-stream';
import { Pool } from 'pg-replica-pool';

const [, before, list, after] = /^(.*@)([^/]+)(.*)$/.exec(process.env.CLUSTER_URL ?? '') ?? [];
assert(list, 'CLUSTER_URL must name a cluster');
const hosts = list.split(',');
/** For relays that read what they pass on. */
const CLEAR = { ssl: false };

/**
 * A pool that ends with the test.
 * @param {import('node:test').TestContext} t
 * @param {string[]} servers
 * @param {import('pg').PoolConfig} [config]
 */
function poolOf(t, servers, config) {
    const pool = new Pool({
        connectionString: before + servers.join(',') + after,
        connectionTimeoutMillis: 60_000,
        ...config,
    });
    t.after(() => pool.end());
    return pool;
}

/** @param {Pick<Pool, 'query'>} on */
async function session(on) {
    const { rows } = await on.query(
        "SELECT pg_backend_pid() AS pid, pg_is_in_recovery() AS standby, host(inet_server_addr()) || ':' || inet_server_port() AS server",
    );
    return rows[0];
}

/**
 * Listens on a loopback address, and returns the port.
 * @param {import('node:test').TestContext} t
 * @param {string} address
 * @param {(socket: net.Socket) => void} serve
 */
async function listen(t, address, serve) {
    const server = net.createServer((socket) => serve(socket.on('error', () => {}).unref()));
    await once(server.listen(0, address), 'listening');
    t.after(() => server.close());
    return /** @type {net.AddressInfo} */ (server.address()).port;
}

/**
 * A server that has closed resets the connection when the client's last TLS record arrives.
 * @type {(port: string, host: string) => net.Socket}
 */
const farEnd = (port, host) => net.connect(Number(port), host).on('error', () => {});

test('finds the primary at each place in the list', async (t) => {
    for (const first of hosts.keys()) {
        const pool = poolOf(t, [...hosts.slice(first), ...hosts.slice(0, first)]);
        for (const { standby } of await Promise.all([session(pool), session(pool)])) assert.equal(standby, false);
    }
});

test('does not wait for a server that never answers', async (t) => {
    /** @type {net.Socket[]} */
    const held = [];
    const silent = await listen(t, '127.0.0.1', (socket) => held.push(socket));
    await session(poolOf(t, [`127.0.0.1:${silent}`, ...hosts], { connectionTimeoutMillis: 3_600_000 }));
    for (const socket of held) socket.destroy();
});

test('says what each server answered when none takes writes', async (t) => {
    const { server } = await session(poolOf(t, hosts));
    const silent = await listen(t, '127.0.0.1', () => {});
    await assert.rejects(session(poolOf(t, [`127.0.0.1:${silent}`], { connectionTimeoutMillis: 0 })), /timeout/);
    const standbys = hosts.filter((host) => host !== server);
    await assert.rejects(session(poolOf(t, standbys)), /no server takes writes: .*read-only; .*read-only/);
    const connectionString = before.replace(/:[^:]*@$/, ':wrong@') + list + after;
    await assert.rejects(session(poolOf(t, hosts, { connectionString })), /password authentication failed/);
});

test('does not send the proof for one server to the next', async (t) => {
    /** @type {(code: number, text: string) => Buffer} */
    const authentication = (code, text) =>
        Buffer.from([82, 0, 0, 0, 8 + text.length, 0, 0, 0, code, ...Buffer.from(text)]);
    const hangsUp = await listen(t, '127.0.0.1', async (socket) => {
        await once(socket, 'data');
        socket.write(authentication(10, 'SCRAM-SHA-256\0\0'));
        const nonce = String(await once(socket, 'data')).split(',r=')[1];
        socket.end(authentication(11, `r=${nonce}x,s=c2FsdA==,i=100000`));
    });
    let received = '';
    const next = await listen(t, '127.0.0.1', (socket) => {
        socket.on('data', (data) => {
            received += data;
        });
        // This takes ten times as long as the proof.
        pbkdf2('', '', 1_000_000, 32, 'sha256', () => socket.end());
    });
    await assert.rejects(session(poolOf(t, [`127.0.0.1:${hangsUp}`, `127.0.0.1:${next}`], CLEAR)), /no server/);
    assert.match(received, /user/);
    assert.doesNotMatch(received, /,p=/);
});

test('takes an IPv6 address, and user and password beside the string', async (t) => {
    const [host, port] = (await session(poolOf(t, hosts))).server.split(':');
    const relay = await listen(t, '::1', (socket) => socket.pipe(farEnd(port, host)).pipe(socket)).catch(() => 0);
    if (!relay) return t.skip('this machine has no IPv6');
    const { username: user, password } = new URL(`${before}host`);
    await session(poolOf(t, [], { connectionString: `postgresql://[::1]:${relay}${after}`, user, password }));
});

test('takes a password that is a function, or that is changed later', async (t) => {
    const { username: user, password } = new URL(`${before}host`);
    const config = { connectionString: `postgresql://${list}${after}`, user };
    await session(poolOf(t, [], { ...config, password: () => password }));
    await session(poolOf(t, [], { ...config, password: async () => password }));
    const pool = poolOf(t, [], { ...config, password: 'former' });
    await assert.rejects(session(pool), /password authentication failed/);
    pool.options.password = password;
    await session(pool);
});

test('survives the end of idle and of borrowed connections', async (t) => {
    const pool = poolOf(t, hosts);
    const clients = await Promise.all([pool.connect(), pool.connect()]);
    const pids = (await Promise.all(clients.map(session))).map(({ pid }) => pid);
    const ended = clients.map((client) => new Promise((resolve) => client.once('end', () => resolve(null))));
    clients[0].release();
    await poolOf(t, hosts).query('SELECT pg_terminate_backend(pid) FROM unnest($1::int[]) pid', [pids]);
    await Promise.all(ended);
    clients[1].release();
    assert(!pids.includes((await session(pool)).pid));
});

test('replaces a lost connection that is never released', async (t) => {
    const pool = poolOf(t, hosts, { max: 1 });
    const { pid } = await session(await pool.connect());
    const waiting = session(pool);
    await poolOf(t, hosts).query('SELECT pg_terminate_backend($1)', [pid]);
    assert.notEqual((await waiting).pid, pid);
    assert.equal(pool.totalCount, 1);
});

test('ends a loop over a query stream whose connection is lost', { timeout: 60_000 }, async (t) => {
    const client = await poolOf(t, hosts).connect();
    await assert.rejects(async () => {
        for await (const _ of client.query(new QueryStream('SELECT generate_series(1, 1000000)'))) {
            client.connection.stream.destroy(new Error('another server is the primary now'));
        }
    }, /another server/);
});

test('sends TCP keepalives unless it is told not to', async (t) => {
    for (const config of [{}, { keepAlive: false }]) {
        const client = await poolOf(t, hosts, config).connect();
        const port = Object(client.connection.stream).localPort.toString(16).toUpperCase().padStart(4, '0');
        // The sixth column of an established socket is its timer, and 02 is that for keepalives.
        const timed = new RegExp(`^ *\\d+: \\w+:${port} \\S+ 01 \\S+ 02:`, 'm');
        const sends = timed.test(readFileSync('/proc/net/tcp', 'utf8'));
        client.release();
        assert.equal(sends, config.keepAlive !== false);
    }
});

test('keeps a listener if a listed standby is promoted outside of the cluster', { timeout: 60_000 }, async (t) => {
    const [host, port] = (await session(poolOf(t, hosts))).server.split(':');
    const events = new EventEmitter();
    const own = await listen(t, '127.0.0.1', (socket) => {
        events.emit('asked');
        socket.pipe(farEnd(port, host)).pipe(socket);
    });
    let standby = 'on';
    // This relay poses as another server, since it replaces each statement with one that has the wanted answer.
    const other = await listen(t, '127.0.0.1', (socket) => {
        const far = farEnd(port, host).unref();
        far.pipe(socket);
        socket.on('end', () => far.end());
        socket.on('data', (bytes) => {
            if (!/in_hot_standby|start_time/.test(`${bytes}`)) return far.write(bytes);
            const query = Buffer.from(`Q____SELECT '${standby}' AS in_hot_standby, 'other' AS at\0`);
            query.writeInt32BE(query.length - 1, 1);
            events.emit('polled');
            return far.write(query);
        });
    });
    const listener = await poolOf(t, [`127.0.0.1:${own}`, `127.0.0.1:${other}`], CLEAR).connect();
    try {
        await session(listener);
        listener.on('notification', () => {});
        for (let polls = 0; polls < 3; polls++) await once(events, 'polled');
        standby = 'off';
        await Promise.race([once(events, 'asked'), once(listener, 'error')]);
        await listener.query('SELECT pg_sleep(1)');
    } finally {
        listener.release();
    }
});

/** @type {[{ text: string, query_timeout?: number }, RegExp, boolean][]} */
const failures = [
    [{ text: 'SELECT 1 / 0' }, /division by zero/, true],
    [{ text: 'SET TRANSACTION READ ONLY; CREATE TABLE refused ()' }, /read-only/, false],
    [{ text: 'SELECT pg_sleep(60)', query_timeout: 50 }, /Query read timeout/, false],
];
for (const [statement, error, kept] of failures) {
    test(`${kept ? 'keeps' : 'closes'} a connection that is given back after ${error}`, async (t) => {
        const pool = poolOf(t, hosts, { query_timeout: 60_000 });
        const client = await pool.connect();
        const { pid } = await session(client);
        await assert.rejects(client.query(statement), error);
        client.release();
        assert.equal((await session(pool)).pid === pid, kept);
    });
}

test('lets a long statement finish, also if the list names its server twice', async (t) => {
    await poolOf(t, [...hosts, ...hosts]).query('SELECT pg_sleep(6)');
});

/**
 * Counts the logins at a server.
 * @param {import('node:test').TestContext} t
 * @param {string} server
 */
async function counted(t, server) {
    const [host, port] = server.split(':');
    const count = { logins: 0, relay: '' };
    const relay = await listen(t, '127.0.0.1', (socket) => {
        socket.once('data', () => count.logins++);
        socket.pipe(farEnd(port, host)).pipe(socket);
    });
    return Object.assign(count, { relay: `127.0.0.1:${relay}` });
}

test('logs in once to another server, however many statements are slow', async (t) => {
    const { server } = await session(poolOf(t, hosts));
    const other = await counted(t, hosts.filter((each) => each !== server)[0]);
    const pool = poolOf(t, [server, other.relay], CLEAR);
    const slow = () => Promise.all([1, 2, 3].map(() => pool.query('SELECT pg_sleep(3)')));
    await slow();
    await slow();
    assert.equal(other.logins, 1);
});

test('logs in once for a connection', async (t) => {
    const all = await Promise.all(hosts.map((host) => counted(t, host)));
    const pool = poolOf(
        t,
        all.map(({ relay }) => relay),
        { ...CLEAR, maxUses: 1 },
    );
    const logins = () => all.reduce((sum, each) => sum + each.logins, 0);
    await session(pool);
    const first = logins();
    for (let i = 0; i < 20; i++) await session(pool);
    // A server that is slow to answer, as on a busy machine, causes a search of three logins.
    assert(logins() - first <= 20 + 2 * 3, `${logins() - first} logins`);
});

test('prefers TLS, as libpq does', async (t) => {
    const asked = "SELECT ssl, current_setting('ssl') = 'on' AS offered FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    const [{ ssl, offered }] = (await poolOf(t, hosts).query(asked)).rows;
    assert.equal(ssl, offered);
    assert.equal((await poolOf(t, hosts, CLEAR).query(asked)).rows[0].ssl, false);
    const [host, port] = (await session(poolOf(t, hosts))).server.split(':');
    const withoutTls = await listen(t, '127.0.0.1', (socket) =>
        socket.once('data', (first) => {
            if (first.length === 8) return socket.end('N');
            const far = farEnd(port, host);
            far.write(first);
            return socket.pipe(far).pipe(socket);
        }),
    );
    await session(poolOf(t, [`127.0.0.1:${withoutTls}`]));
    await assert.rejects(session(poolOf(t, [`127.0.0.1:${withoutTls}`], { ssl: true })), /does not support SSL/);
});

test('takes the hosts as parameters, and with blanks', async (t) => {
    const [names, ports] = [0, 1].map((part) => hosts.map((host) => host.split(':')[part]).join(','));
    await session(poolOf(t, [], { connectionString: `${before}${after}&host=${names}&port=${ports}` }));
    await session(poolOf(t, [[...hosts].reverse().join(', ')]));
});

test('warns of a node that runs and cannot be reached, and of no other', { timeout: 60_000 }, async (t) => {
    const { server } = await session(poolOf(t, hosts));
    // Nobody listens on a port that a connection has for its own end.
    const held = await Promise.all([1, 2].map(() => poolOf(t, hosts).connect()));
    const [down, hidden] = held.map((client) => `127.0.0.1:${Object(client.connection.stream).localPort}`);
    /** @type {string[]} */
    const warnings = [];
    process.on('warning', ({ message }) => warnings.push(message));
    try {
        await session(poolOf(t, [...hosts, down]));
        await session(poolOf(t, [server, hidden]));
        await poolOf(t, hosts).query('SELECT pg_sleep(5)');
        while (!warnings.some((each) => each.includes(hidden))) await poolOf(t, hosts).query('SELECT pg_sleep(0.5)');
        assert(!warnings.some((each) => each.includes(down)));
    } finally {
        for (const client of held) client.release();
    }
});

test('warns of a name that has no address', async (t) => {
    t.mock.method(dns, 'lookup', (/** @type {any[]} */ ...given) =>
        given.at(-1)(Object.assign(new Error('no such name'), { syscall: 'getaddrinfo' })),
    );
    const warning = once(process, 'warning');
    await session(poolOf(t, [...hosts, 'db33']));
    assert.match((await warning)[0].message, /no address was ever found for "db33:5432"/);
});

test('refuses a string that it cannot follow', () => {
    for (const connectionString of [undefined, 'host=db1', 'postgresql://db1,db2/app?target_session_attrs=standby']) {
        assert.throws(() => new Pool({ connectionString }), TypeError);
    }
});
