import pg from 'pg';
import { Resolver } from './commits.js';
import { abandon, ignore } from './login.js';
import { findPrimary, logInToPrimary, Probe } from './probe.js';
import { SURVEY_MILLIS, survey } from './survey.js';
import { watch } from './watch.js';

/** @import { Server } from './login.js' */

const READ_ONLY = '25006';

/**
 * Splits a connection string that names several servers into one configuration for each.
 * @param {pg.PoolConfig} config
 * @returns {Server[]}
 */
function servers(config) {
    const [, before, listed, after] =
        /^(postgres(?:ql)?:\/\/(?:[^/?]*@)?)([^/?]*)(.*)$/.exec(config.connectionString ?? '') ?? [];
    const query = new URLSearchParams(after?.replace(/^[^?]*/, ''));
    if (!listed && !query.get('host')) {
        throw new TypeError('connectionString must look like postgresql://db1,db2,db3/app');
    }
    if (!['read-write', 'primary'].includes(query.get('target_session_attrs') ?? 'primary')) {
        throw new TypeError('this pool connects to the primary: target_session_attrs must be read-write');
    }
    const ports = query.get('port')?.split(',') ?? [];
    const prefersTls =
        (config.ssl ?? process.env.PGSSLMODE) === undefined &&
        !pg.defaults.ssl &&
        ![...query.keys()].some((name) => name.startsWith('ssl'));
    const hosts = String(listed || query.get('host')).split(',');
    if (ports.length > 1 && ports.length !== hosts.length) {
        throw new TypeError(`connectionString has ${ports.length} ports for ${hosts.length} hosts`);
    }
    return hosts.map((entry, i) => {
        const url = new URL(before + (listed ? entry.trim() : 'host') + after);
        // pg would take the brackets of an IPv6 address for a part of the name.
        const host = (listed ? decodeURIComponent(url.hostname.replace(/^\[|]$/g, '')) : entry).trim();
        url.searchParams.set('host', host);
        if (ports.length > 1) url.searchParams.set('port', ports[i].trim() || '5432');
        // In pg the string wins over these options also where it has no user, as that of pg_replica.url().
        if (config.user) url.searchParams.set('user', config.user);
        return {
            keepAlive: query.get('keepalives') !== '0',
            keepAliveInitialDelayMillis: 1000 * (Number(query.get('keepalives_idle')) || 2),
            ...config,
            connectionString: url.href,
            connectionTimeoutMillis:
                config.connectionTimeoutMillis || 1000 * (Number(query.get('connect_timeout')) || 2),
            host,
            port: Number(url.searchParams.get('port') || url.port || process.env.PGPORT || pg.defaults.port),
            prefersTls,
        };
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
        const logIn = async () => new Probe(await find(this.options.password), this.options.password);
        const seconds = new URL(String(all[0].connectionString)).searchParams.get('resolve_timeout');
        const patience = config.resolveTimeoutMillis ?? (seconds === null ? undefined : 1000 * Number(seconds));
        const resolver = config.resolveCommits ? new Resolver(logIn, patience) : undefined;
        /** @type {Map<Server, import('./watch.js').Clients>} For each server that has connections. */
        const open = new Map();
        let latest = all[0];
        let surveyedAt = -Infinity;

        /** @type {(client: pg.Client, server: Server, startTime: string) => void} */
        const track = (client, server, startTime) => {
            const password = () => this.options.password;
            const clients = (open.get(server) ?? new Map()).set(client, startTime);
            if (!open.has(server)) watch(clients, server, all, password, (successor) => (latest = successor));
            open.set(server, clients);
            latest = server;
            if (performance.now() - surveyedAt > SURVEY_MILLIS) {
                surveyedAt = performance.now();
                survey(all, server, () => new Probe(server, password())).catch(ignore);
            }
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
                // An 'error' event without a listener ends the process. The next statement reports the loss.
                this.on('error', ignore);
            }

            /** @type {(callback?: (error: any, client?: any) => void) => any} */
            connect(callback) {
                const order = [latest, ...all.filter((server) => server !== latest)];
                const connected = logInToPrimary(this, order, this.#password, () => find(this.#password)).then(
                    async ({ server, startTime }) => {
                        track(this, server, startTime);
                        await resolver?.attach(this).catch((error) => {
                            this.end();
                            throw error;
                        });
                        return this;
                    },
                    (error) => {
                        abandon(this);
                        throw error;
                    },
                );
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
