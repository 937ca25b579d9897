import net from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { lookup, resolvedNames } from './login.js';

/** @import { Server } from './login.js' */
/** @import { Probe } from './probe.js' */

/** A node that starts has no port for a moment, and the primary needs time to miss a lost one. */
const LOOKS = 3;
const PAUSE_MILLIS = 1500;
const KNOCK_MILLIS = 1000;
export const SURVEY_MILLIS = 60_000;

/** @type {Set<string>} */
const warned = new Set();

/**
 * Warns once for each server.
 * @param {Server[]} servers
 * @param {(list: string) => string} reason
 */
export function warnOf(servers, reason) {
    const news = [...new Set(servers.map(({ host, port }) => `"${host}:${port}"`))].filter((it) => !warned.has(it));
    for (const each of news) warned.add(each);
    if (news.length > 0) process.emitWarning(`pg_replica cannot follow a failover: ${reason(news.join(', '))}`);
}

/**
 * This needs no login. A server logs no error for a connection that ends without a byte.
 * @param {Server} server
 * @returns {Promise<'reached' | 'unknown' | 'silent'>}
 */
function knock({ host, port }) {
    return new Promise((resolve) => {
        const socket = host.startsWith('/')
            ? net.connect(`${host}/.s.PGSQL.${port}`)
            : net.connect({ host, port, lookup });
        socket.unref().setTimeout(KNOCK_MILLIS, () => socket.destroy());
        socket.on('connect', () => {
            resolve('reached');
            socket.destroy();
        });
        socket.on('error', (error) => {
            if (Object(error).syscall === 'getaddrinfo' && !resolvedNames.has(host)) resolve('unknown');
        });
        socket.on('close', () => resolve('silent'));
    });
}

/**
 * Warns today of the servers that the pool could not follow tomorrow. One that is merely down is not among them.
 * @param {Server[]} all
 * @param {Server} primary
 * @param {() => Probe} logIn To that primary.
 * @returns {Promise<void>}
 */
export async function survey(all, primary, logIn) {
    let silent = all.filter((server) => server !== primary);
    for (let look = 0; look < LOOKS && silent.length > 0; look++) {
        await setTimeout(look && PAUSE_MILLIS, null, { ref: false });
        const doors = await Promise.all(silent.map(knock));
        const unknown = silent.filter((_, i) => doors[i] === 'unknown');
        warnOf(unknown, (list) => `no address was ever found for ${list}, so check the list of hosts`);
        silent = silent.filter((_, i) => doors[i] === 'silent');
    }
    if (silent.length === 0) return;
    const probe = logIn();
    const running = await probe.runningNodes().finally(() => probe.close());
    const doors = running > all.length - silent.length ? await Promise.all(silent.map(knock)) : [];
    if (doors.length > 0 && doors.every((door) => door === 'silent')) {
        warnOf(silent, (list) => `more nodes run than this host reaches, so check ${list} and the firewall there`);
    }
}
