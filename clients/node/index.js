import pg from 'pg';
import { Resolver } from './commits.js';
import { findPrimary, ignore, Probe, setPassword } from './probe.js';
import { watch } from './watch.js';

const READ_ONLY = '25006';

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
 * A cursor or a query stream closes only when the server is ready again, which a lost one never is.
 * @param {pg.Connection} lost
 * @returns {void}
 */
function releaseCursors(lost) {
    const sayReady = () => setImmediate(() => lost.emit('readyForQuery'));
    lost.on('newListener', (event) => event === 'readyForQuery' && sayReady());
    sayReady();
}

/** A pg.Pool whose new connections go to the server that takes writes. */
export class Pool extends pg.Pool {
    /** @param {pg.PoolConfig & { resolveCommits?: boolean, resolveTimeoutMillis?: number }} config */
    constructor(config) {
        const all = servers(config);
        /** @type {ReturnType<typeof findPrimary> | undefined} Connections that are made together share one search. */
        let search;
        /** @type {(password: pg.ClientConfig['password']) => ReturnType<typeof findPrimary>} */
        const find = (password) => (search ??= findPrimary(all, password).finally(() => (search = undefined)));
        const logIn = async () => new Probe((await find(this.options.password)).server, this.options.password);
        const resolver = config.resolveCommits ? new Resolver(logIn, config.resolveTimeoutMillis) : undefined;
        /** @type {Map<pg.ClientConfig, import('./watch.js').Clients>} For each server that has connections. */
        const open = new Map();

        /** @type {(client: pg.Client, server: pg.ClientConfig, startTime: string) => void} */
        const track = (client, server, startTime) => {
            const clients = (open.get(server) ?? new Map()).set(client, startTime);
            if (!open.has(server)) watch(clients, server, all, () => this.options.password);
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
                const connected = find(this.#password).then(async ({ server, address, startTime }) => {
                    Object.assign(this, address);
                    Object.assign(Object(this).connectionParameters, address);
                    track(this, server, startTime);
                    await super.connect();
                    await resolver?.attach(this).catch((error) => {
                        this.end();
                        throw error;
                    });
                    return this;
                });
                return callback ? connected.then(() => callback(null, this), callback) : connected;
            }
        }

        super({ ...config, Client });
        const refused = new WeakSet();
        this.on('error', ignore);
        this.on('connect', (client) => {
            client.connection.on('errorMessage', ({ code }) => code === READ_ONLY && refused.add(client));
            client.once('end', () => releaseCursors(client.connection));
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
