import { setTimeout } from 'node:timers/promises';
import { ignore } from './login.js';
import { findPrimary, POLL_MILLIS, Probe } from './probe.js';
import { warnOf } from './survey.js';

/** @import pg from 'pg' */
/** @import { Server } from './login.js' */
/** @typedef {Map<pg.Client, string>} Clients The open connections to one server, each with that server's start time. */

const PATIENCE_MILLIS = 400;
const DISPUTE_MILLIS = 800;
/** For a server that is not likely to become the successor, and for one that may be back at any moment. */
const MAX_BACKOFF_MILLIS = 10_000;
const SHORT_BACKOFF_MILLIS = 1000;
/** A probe's session on a standby is kept for so long, so that a series of slow statements costs one login. */
const KEEP_MILLIS = 30_000;
/** Meanwhile the role is asked so often, because a session on the primary would take a place of the application. */
const ROLE_MILLIS = 500;
/** A listener waits all the time, so the other servers are asked less often for it than for a statement. */
const LISTENER_POLL_MILLIS = 1000;

/** @type {WeakMap<object, number>} When each wait was first seen. */
const begun = new WeakMap();

/**
 * What a client needs an answer for: a running statement, a queued one, or else the end of a failed statement or of
 * the connection.
 * @param {any} client
 * @returns {object | undefined}
 */
const requestOf = (client) =>
    client._activeQuery ??
    client._queryQueue[0] ??
    (client._ending || client.readyForQuery === false ? client.connection : undefined);

/** @type {(client: pg.Client) => object | undefined} */
const requestOrListenerOf = (client) =>
    requestOf(client) ?? (client.listenerCount('notification') ? client : undefined);

/**
 * When the oldest wait was first seen, or Infinity.
 * @param {Clients} clients
 * @param {(client: pg.Client) => object | undefined} waitOf
 * @returns {number}
 */
function waitingSince(clients, waitOf) {
    let oldest = Infinity;
    for (const client of clients.keys()) {
        const wait = waitOf(client);
        if (!wait) continue;
        const since = begun.get(wait) ?? performance.now();
        begun.set(wait, since);
        oldest = Math.min(oldest, since);
    }
    return oldest;
}

/**
 * Closes the connections to a server that was replaced while a statement or a listener waits for it. Node.js cannot set
 * a TCP timeout, so a statement would wait a quarter of an hour for a lost host. Ends with the last connection.
 * @param {Clients} clients
 * @param {Server} server
 * @param {Server[]} all
 * @param {() => pg.ClientConfig['password']} password
 * @param {(successor: Server) => void} onReplaced
 * @returns {void}
 */
export function watch(clients, server, all, password, onReplaced) {
    const takesWrites = () =>
        Promise.race([
            findPrimary([server], password()).catch(ignore),
            setTimeout(DISPUTE_MILLIS, null, { ref: false }),
        ]);
    for (const other of all) {
        if (other !== server) watchSuccessor(clients, other, password, takesWrites, onReplaced);
    }
}

/**
 * Asks one other server for its role while a statement or a listener waits.
 * @param {Clients} clients
 * @param {Server} other
 * @param {() => pg.ClientConfig['password']} password
 * @param {() => Promise<unknown>} ownTakesWrites Asks the server of the clients.
 * @param {(successor: Server) => void} onReplaced
 * @returns {Promise<void>}
 */
async function watchSuccessor(clients, other, password, ownTakesWrites, onReplaced) {
    /** @type {Probe | undefined} */
    let probe;
    let askedAt = 0;
    let keptAt = 0;
    let readOnlyAt = 0;
    let backoff = 0;
    const logOut = () => {
        probe?.close();
        probe = undefined;
    };
    for (; clients.size > 0; await setTimeout(POLL_MILLIS, null, { ref: false })) {
        const now = performance.now();
        const since = waitingSince(clients, now - askedAt < LISTENER_POLL_MILLIS ? requestOf : requestOrListenerOf);
        if (now - askedAt > KEEP_MILLIS) logOut();
        if (now - since < PATIENCE_MILLIS || now - askedAt < backoff) {
            if (!probe || now - Math.max(askedAt, keptAt) < ROLE_MILLIS) continue;
            keptAt = now;
            if (await probe.ask().catch(() => true)) logOut();
            continue;
        }
        askedAt = now;
        // A connection that is made after the question may be to a server that is the primary again.
        const before = [...clients];
        try {
            probe ??= new Probe(other, password());
            Object(probe.client).unref();
            await probe.connected;
            Object(probe.client).unref(); // Without TLS, that is a second socket.
            const primary = await probe.ask();
            backoff = 0;
            if (!primary) {
                readOnlyAt = now;
                continue;
            }
            logOut();
            const replaced = before.filter(([, startTime]) => startTime !== primary);
            // Unless its promotion was seen during a statement, the other server may not belong to this cluster.
            if (replaced.length === 0 || (readOnlyAt < waitingSince(clients, requestOf) && (await ownTakesWrites()))) {
                backoff = MAX_BACKOFF_MILLIS;
                continue;
            }
            onReplaced(other);
            for (const [client] of replaced) {
                client.connection.stream.destroy(new Error('another server is the primary now'));
            }
        } catch (error) {
            logOut();
            const isRefused = /^28/.test(Object(error).code);
            if (isRefused) warnOf([other], (list) => `${list} refuses the login: ${Object(error).message}`);
            backoff = Math.min(2 * backoff + POLL_MILLIS, isRefused ? MAX_BACKOFF_MILLIS : SHORT_BACKOFF_MILLIS);
        }
    }
    logOut();
}
