import { setTimeout } from 'node:timers/promises';
import pg from 'pg';

const READ_ONLY = '25006';
const WATCH_MILLIS = 2000;
const ignore = () => {};

/**
 * Splits a connection string that names several servers into one configuration for each.
 * @param {pg.PoolConfig} config
 * @returns {pg.ClientConfig[]}
 */
function servers(config) {
    const [, before, hosts, after] =
        /^(postgres(?:ql)?:\/\/(?:[^/?]*@)?)([^/?]+)(.*)$/.exec(config.connectionString ?? '') ?? [];
    if (!hosts) throw new TypeError('connectionString must look like postgresql://db1,db2,db3/app');
    return hosts.split(',').map((server) => {
        const url = new URL(before + server + after);
        if (!['read-write', 'primary'].includes(url.searchParams.get('target_session_attrs') ?? 'primary')) {
            throw new TypeError('this pool connects to the primary: target_session_attrs must be read-write');
        }
        const connectionTimeoutMillis =
            config.connectionTimeoutMillis || 1000 * (Number(url.searchParams.get('connect_timeout')) || 2);
        // pg would take the brackets of an IPv6 address for a part of the name.
        url.searchParams.set('host', decodeURIComponent(url.hostname.replace(/^\[|]$/g, '')));
        // In pg the string wins over these options also where it has no user, as that of pg_replica.url().
        if (config.user) url.searchParams.set('user', config.user);
        return { ...config, connectionString: url.href, connectionTimeoutMillis };
    });
}

/**
 * In pg the connection string wins over this option also where it has no password. A function has no place in it.
 * @param {pg.Client} client
 * @param {pg.ClientConfig['password']} password
 */
function setPassword(client, password) {
    if (!password) return;
    Object.assign(client, { password });
    Object.assign(Object(client).connectionParameters, { password });
}

/**
 * Resolves if this server takes writes.
 * @param {pg.ClientConfig} server
 * @param {pg.ClientConfig['password']} password
 */
async function probe(server, password) {
    const client = new pg.Client({ ...server, query_timeout: server.connectionTimeoutMillis }).on('error', ignore);
    setPassword(client, password);
    try {
        await client.connect();
        const { rows } = await client.query('SHOW in_hot_standby');
        if (rows[0].in_hot_standby !== 'off') throw new Error('it is read-only');
        return { server, address: { host: client.host, port: client.port } };
    } catch (cause) {
        throw new Error(`${client.host}:${client.port}: ${cause}`, { cause });
    } finally {
        client.end().catch(ignore);
    }
}

/**
 * Asks all servers at once, so that a frozen one delays nobody.
 * @param {pg.ClientConfig[]} all
 * @param {pg.ClientConfig['password']} password
 */
function findPrimary(all, password) {
    return Promise.any(all.map((server) => probe(server, password))).catch(
        (/** @type {AggregateError} */ { errors }) => {
            throw new AggregateError(
                errors,
                `no server takes writes: ${errors.map((each) => each.message).join('; ')}`,
            );
        },
    );
}

/**
 * Whether another server takes writes, and this one does not. Both are asked, because a list may name a server twice.
 * @param {pg.ClientConfig} server
 * @param {pg.ClientConfig[]} all
 * @param {pg.ClientConfig['password']} password
 */
async function isReplaced(server, all, password) {
    const others = all.filter((other) => other !== server);
    if (!(await findPrimary(others, password).catch(ignore))) return false;
    return !(await probe(server, password).catch(ignore));
}

/**
 * Closes the connections to a server that was replaced while a statement waits for it. Node.js cannot set a TCP timeout,
 * so the statement would wait a quarter of an hour for a lost host. Ends with the last connection.
 * @param {Set<pg.Client>} clients The open connections to one server.
 * @param {() => Promise<boolean>} wasReplaced
 */
async function watch(clients, wasReplaced) {
    const statements = () => [...clients].map((client) => Reflect.get(client, '_activeQuery')).filter(Boolean);
    while (clients.size > 0) {
        const before = new Set(statements());
        await setTimeout(WATCH_MILLIS, null, { ref: false });
        if (!statements().some((statement) => before.has(statement)) || !(await wasReplaced())) continue;
        for (const client of clients) client.connection.stream.destroy(new Error('another server is the primary now'));
    }
}

/** A pg.Pool whose new connections go to the server that takes writes. */
export class Pool extends pg.Pool {
    /** @param {pg.PoolConfig} config */
    constructor(config) {
        const all = servers(config);
        /** @type {ReturnType<typeof findPrimary> | undefined} Connections that are made together share one search. */
        let search;
        /** @type {Map<pg.ClientConfig, Set<pg.Client>>} The open connections to each server that has any. */
        const open = new Map();

        /** @type {(client: pg.Client, server: pg.ClientConfig) => void} */
        const track = (client, server) => {
            const clients = (open.get(server) ?? new Set()).add(client);
            if (!open.has(server)) watch(clients, () => isReplaced(server, all, this.options.password));
            open.set(server, clients);
            client.once('end', () => {
                clients.delete(client);
                if (clients.size === 0) open.delete(server);
            });
        };

        class Client extends pg.Client {
            /** @type {pg.ClientConfig['password']} */
            #password;

            /** @param {string | pg.ClientConfig} [options] The pool's, as they are now. */
            constructor(options) {
                super(all[0]);
                this.#password = Object(options).password;
                setPassword(this, this.#password);
                // An 'error' event without a listener ends the process. The next statement reports the loss.
                this.on('error', ignore);
            }

            /** @type {(callback?: (error: any, client?: any) => void) => any} */
            connect(callback) {
                search ??= findPrimary(all, this.#password).finally(() => (search = undefined));
                const connected = search.then(({ server, address }) => {
                    Object.assign(this, address);
                    Object.assign(Object(this).connectionParameters, address);
                    track(this, server);
                    return super.connect();
                });
                return callback ? connected.then(() => callback(null, this), callback) : connected;
            }
        }

        super({ ...config, Client });
        const refused = new WeakSet();
        this.on('error', ignore);
        this.on('connect', (client) => {
            client.connection.on('errorMessage', ({ code }) => code === READ_ONLY && refused.add(client));
            // Drizzle never releases a connection on which BEGIN has failed, so one failover could use up the pool.
            // release() is not called here, because it throws when the borrower calls it, too.
            client.once('end', () => {
                const pool = Object(this);
                if (!pool._clients.includes(client)) return;
                pool._clients.splice(pool._clients.indexOf(client), 1);
                pool._pulseQueue();
            });
        });
        // Query builders give a connection back whatever happened on it, also when query_timeout gave up on a statement.
        this.on('release', (_, client) => {
            if (refused.has(client) || (config.query_timeout && Reflect.get(client, '_activeQuery'))) client.end();
        });
    }
}
