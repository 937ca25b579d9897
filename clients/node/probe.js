import { setImmediate, setTimeout } from 'node:timers/promises';
import pg from 'pg';
import { abandon, ignore, logIn } from './login.js';

/** @import { Server } from './login.js' */

export const POLL_MILLIS = 200;
const SILENCE_MILLIS = 300;
export const INSUFFICIENT_PRIVILEGE = '42501';

/** A session that asks one server whether it takes writes. */
export class Probe {
    /** @type {any} */
    #started;
    #server;

    /**
     * @param {Server} server
     * @param {pg.ClientConfig['password']} password
     * @param {pg.Client} [client] That of the application, if the session is to become its connection.
     */
    constructor(server, password, client = new pg.Client(server).on('error', ignore)) {
        this.#server = server;
        this.client = client;
        this.connected = logIn(client, server, password);
    }

    /** @type {(text: string) => Promise<any>} */
    async #row(text) {
        await this.connected;
        const query = { text, query_timeout: this.#server.connectionTimeoutMillis };
        return (await this.client.query(query)).rows[0];
    }

    /**
     * If the server takes writes: its start time, which identifies it under any of its addresses. For a user who may
     * not read that, the name of the node stands in for it.
     * @returns {Promise<string | undefined>}
     */
    async ask() {
        if ((await this.#row('SHOW in_hot_standby')).in_hot_standby !== 'off') return undefined;
        this.#started ??= await this.#row('SELECT extract(epoch FROM pg_postmaster_start_time())::text AS at').catch(
            (error) => {
                if (error.code !== INSUFFICIENT_PRIVILEGE) throw error;
                return this.#row("SELECT concat('node ', current_setting('pg_replica.node_name', true)) AS at");
            },
        );
        return this.#started.at;
    }

    /** @returns {Promise<number>} The primary and its streaming standbys, or 0 before pg_replica 2.0.0. */
    async runningNodes() {
        return Number((await this.#row("SELECT current_setting('pg_replica.running_nodes', true) AS count")).count);
    }

    /** @returns {void} */
    close() {
        abandon(this.client);
    }
}

/** @type {(server: Server, cause: unknown) => Error} */
const failureOf = ({ host, port }, cause) => new Error(`${host}:${port}: ${cause}`, { cause });

/** @type {(errors: Error[]) => Error} */
const noPrimary = (errors) =>
    new AggregateError(errors, `no server takes writes: ${errors.map((each) => each.message).join('; ')}`);

/**
 * Asks all servers at once, so that a frozen one delays nobody. While one is silent, the standbys are asked again,
 * because they may be about to replace it.
 * @param {Server[]} all
 * @param {pg.ClientConfig['password']} password
 * @returns {Promise<Server>}
 */
export function findPrimary(all, password) {
    let silent = all.length;
    let found = false;
    const searches = all.map(async (server) => {
        const probe = new Probe(server, password);
        try {
            let startTime = await probe.ask().finally(() => silent--);
            while (!startTime && !found && silent > 0) {
                await setTimeout(POLL_MILLIS / 4);
                if (!found) startTime = await probe.ask();
            }
            if (!startTime) throw new Error('it is read-only');
            found = true;
            return server;
        } catch (cause) {
            throw failureOf(server, cause);
        } finally {
            probe.close();
        }
    });
    return Promise.any(searches).catch((/** @type {AggregateError} */ { errors }) => {
        throw noPrimary(errors);
    });
}

/**
 * Logs a client in to the servers in turn, until one takes writes. Only if one is silent, the others are asked meanwhile.
 * @param {pg.Client} client
 * @param {Server[]} all The most likely one first.
 * @param {pg.ClientConfig['password']} password
 * @param {() => Promise<Server>} find
 * @returns {Promise<{ server: Server, startTime: string }>}
 */
export async function logInToPrimary(client, all, password, find) {
    const attempt = async (/** @type {Server} */ server) => {
        const startTime = await new Probe(server, password, client).ask();
        if (!startTime) throw new Error('it is read-only');
        return { server, startTime };
    };
    const errors = [];
    for (const server of all) {
        const own = attempt(server);
        const socket = Object(client.connection.stream);
        // After the timer, the event loop first reads what has arrived.
        const isSilent = setTimeout(SILENCE_MILLIS, null, { ref: false })
            .then(() => setImmediate())
            .then(() => all.length > 1 && socket.bytesRead === 0);
        if (await Promise.race([own.then(ignore, ignore), isSilent])) {
            const found = await Promise.any([own.then(() => server), find()]).catch(({ errors }) => {
                throw errors[1];
            });
            return found === server ? own.catch(() => attempt(server)) : attempt(found);
        }
        try {
            return await own;
        } catch (cause) {
            errors.push(failureOf(server, cause));
        }
    }
    throw noPrimary(errors);
}
