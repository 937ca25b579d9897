import { setTimeout } from 'node:timers/promises';
import pg from 'pg';

export const POLL_MILLIS = 200;
export const ignore = () => {};
export const INSUFFICIENT_PRIVILEGE = '42501';

/**
 * In pg the connection string wins over this option also where it has no password. A function has no place in it.
 * @param {pg.Client} client
 * @param {pg.ClientConfig['password']} password
 */
export function setPassword(client, password) {
    if (!password) return;
    Object.assign(client, { password });
    Object.assign(Object(client).connectionParameters, { password });
}

/** A session that asks one server whether it takes writes. */
export class Probe {
    /** @type {pg.QueryResult | undefined} */
    #started;

    /**
     * @param {pg.ClientConfig} server
     * @param {pg.ClientConfig['password']} password
     */
    constructor(server, password) {
        this.client = new pg.Client({ ...server, query_timeout: server.connectionTimeoutMillis }).on('error', ignore);
        setPassword(this.client, password);
        this.connected = this.client.connect();
    }

    /**
     * If the server takes writes: its start time, which identifies it under any of its addresses. For a user who may
     * not read that, the name of the node stands in for it.
     * @returns {Promise<string | undefined>}
     */
    async ask() {
        await this.connected;
        const { rows } = await this.client.query('SHOW in_hot_standby');
        if (rows[0].in_hot_standby !== 'off') return undefined;
        this.#started ??= await this.client
            .query('SELECT extract(epoch FROM pg_postmaster_start_time())::text AS at')
            .catch((error) => {
                if (error.code !== INSUFFICIENT_PRIVILEGE) throw error;
                return this.client.query("SELECT concat('node ', current_setting('pg_replica.node_name', true)) AS at");
            });
        return this.#started.rows[0].at;
    }

    /** @returns {void} */
    close() {
        this.client.end().catch(ignore);
    }
}

/**
 * Asks all servers at once, so that a frozen one delays nobody. While one is silent, the standbys are asked again,
 * because they may be about to replace it.
 * @param {pg.ClientConfig[]} all
 * @param {pg.ClientConfig['password']} password
 * @returns {Promise<{ server: pg.ClientConfig, address: { host: string, port: number }, startTime: string }>}
 */
export function findPrimary(all, password) {
    let silent = all.length;
    let found = false;
    const searches = all.map(async (server) => {
        const probe = new Probe(server, password);
        const { host, port } = probe.client;
        try {
            let startTime = await probe.ask().finally(() => silent--);
            while (!startTime && !found && silent > 0) {
                await setTimeout(POLL_MILLIS / 4);
                if (!found) startTime = await probe.ask();
            }
            if (!startTime) throw new Error('it is read-only');
            found = true;
            return { server, address: { host, port }, startTime };
        } catch (cause) {
            throw new Error(`${host}:${port}: ${cause}`, { cause });
        } finally {
            probe.close();
        }
    });
    return Promise.any(searches).catch((/** @type {AggregateError} */ { errors }) => {
        throw new AggregateError(errors, `no server takes writes: ${errors.map((each) => each.message).join('; ')}`);
    });
}
