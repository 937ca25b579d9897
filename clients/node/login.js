import dns from 'node:dns';
import net from 'node:net';
import pg from 'pg';

/** @typedef {pg.ClientConfig & { host: string, port: number, prefersTls: boolean }} Server */

export const ignore = () => {};
const REFUSED_BY_RULE = '28000';

/** @type {Map<string, Promise<[string | dns.LookupAddress[], number?]>>} */
const lookups = new Map();
/** @type {Set<string>} */
export const resolvedNames = new Set();

/**
 * Node.js has two threads for lookups. Nobody may answer for the name of a lost host, so each name gets only one.
 * @type {net.LookupFunction}
 */
export function lookup(name, options, done) {
    const key = JSON.stringify([name, options]);
    const pending =
        lookups.get(key) ??
        new Promise((resolve, reject) => {
            dns.lookup(name, options, (error, ...found) => (error ? reject(error) : resolve(found)));
        }).finally(() => lookups.delete(key));
    lookups.set(key, pending);
    pending.then(
        (found) => {
            resolvedNames.add(name);
            done(null, found[0], found[1]);
        },
        (error) => done(error, ''),
    );
}

/** @returns {net.Socket} */
function newSocket() {
    const socket = new net.Socket();
    const connect = socket.connect.bind(socket);
    /** @type {(port: any, host?: string) => net.Socket} */
    const withLookup = (port, host) => (host ? connect({ port, host, lookup }) : connect(port));
    return Object.assign(socket, { connect: withLookup });
}

/**
 * Ends the connection of a client, which hears nothing of that.
 * @param {any} client
 */
export function abandon(client) {
    clearTimeout(client.connectionTimeoutHandle);
    client.connection.removeAllListeners().on('error', ignore);
    if (client._connected) client.connection.end();
    client.connection.stream.destroy();
}

/**
 * A pg.Client connects only once, and the pool has made it before the primary is known. So it gets a new one's state.
 * @param {pg.Client} client
 * @param {pg.ClientConfig} config
 * @param {pg.ClientConfig['password']} given In pg the connection string would win over it, also if that has none.
 * @returns {Promise<unknown>}
 */
function connectAnew(client, config, given) {
    abandon(client);
    const fresh = Object(new pg.Client({ stream: newSocket, ...config }));
    const { _events, _eventsCount, _maxListeners, ...state } = fresh;
    const password = given || fresh.password;
    Object.assign(client, state, { password });
    Object.assign(state.connectionParameters, { password });
    // pg sends its proof when that is computed. By then the client may have the connection to another server.
    Object(client)._handleAuthSASLContinue = (/** @type {unknown} */ message) =>
        fresh._handleAuthSASLContinue.call({ ...client, password: client.password }, message);
    return new Promise((resolve, reject) => {
        pg.Client.prototype.connect.call(client, (/** @type {any} */ error) => (error ? reject(error) : resolve(null)));
    });
}

/**
 * Where the application says nothing about TLS, this does what libpq does: it tries TLS first, and verifies nothing.
 * @param {pg.Client} client
 * @param {Server} server
 * @param {pg.ClientConfig['password']} password
 * @returns {Promise<unknown>}
 */
export function logIn(client, server, password) {
    if (!server.prefersTls) return connectAnew(client, server, password);
    return connectAnew(client, { ...server, ssl: { rejectUnauthorized: false } }, password).catch((error) => {
        const isRefused = error.code === REFUSED_BY_RULE;
        if (!isRefused && (error instanceof pg.DatabaseError || !/SSL|TLS/.test(error.message))) throw error;
        return connectAnew(client, server, password).catch((again) => {
            throw isRefused && again.code === REFUSED_BY_RULE ? error : again;
        });
    });
}
