import { setTimeout } from 'node:timers/promises';
import pg from 'pg';
import { INSUFFICIENT_PRIVILEGE } from './probe.js';

/** @import { Probe } from './probe.js' */

/**
 * @typedef {object} Session
 * @property {string} token The commit token that the server has reported last.
 * @property {boolean} lostInCommit
 * @property {string | null} [statusAtLoss] The transaction status, if the connection was lost between two statements.
 */

/** What may stand around a statement: white space, semicolons and comments. */
const GAP = String.raw`(?:[\s;]|--[^\n]*(?:\n|$)|/\*(?:(?!\*/)[^])*\*/)*`;
const alone = (/** @type {string} */ words) =>
    new RegExp(`^${GAP}(?:${words})(?:\\s+(?:work|transaction))?${GAP}$`, 'i');
const COMMIT = alone('commit|end');
const ROLLBACK = alone('rollback|abort');

/** This is no option of the login, because PgBouncer would refuse that. */
const REPORT_TOKENS = `
    SELECT pg_catalog.to_regprocedure('pg_replica.was_committed(text)')::text AS function,
        pg_catalog.set_config('pg_replica.report_commit_token', 'on', false)
    WHERE pg_catalog.current_setting('pg_replica.report_commit_token', true) IS NOT NULL`;
const NEEDS =
    'that needs pg_replica 1.8.0 or later on the server, and in this database ' +
    'CREATE EXTENSION pg_replica or ALTER EXTENSION pg_replica UPDATE';
/** The server reports this in place of a token while a transaction has written nothing. */
const NOTHING_WRITTEN = 'none';
/**
 * This asks as the login role, which may end the lost session also after ALTER ROLE ... SET role. The server answers
 * within 4 s, unless its own commit waits.
 */
const QUESTION = {
    text: "SELECT pg_replica.was_committed($1)::text AS answer FROM pg_catalog.set_config('role', 'none', true)",
    query_timeout: 5000,
};
const FIRST_PAUSE_MILLIS = 50;
const LONGEST_PAUSE_MILLIS = 800;

/**
 * An error like those of the server, which is what query builders look for.
 * @type {(code: string, outcome: string, cause: unknown) => Error}
 */
const failure = (code, outcome, cause) =>
    Object.assign(new pg.DatabaseError(`the connection was lost, and ${outcome}`, 0, 'error'), {
        code,
        severity: 'ERROR',
        cause,
    });

/**
 * The error is also logged, because a query builder may drop it. In the log the token stands between blanks, so that it
 * can be copied. Programs look for the brackets in the error.
 * @type {(token: string, reason: string, cause: unknown) => Error}
 */
function unknown(token, reason, cause) {
    const doubt = 'it is not known whether the transaction';
    const named = token && ` with the commit token ${token}`;
    process.emitWarning(`the connection was lost, and ${doubt}${named} was committed: ${reason}`);
    return failure('08007', `${doubt} was committed${token && ` (commit token ${token})`}: ${reason}`, cause);
}

/** @type {(command: string) => pg.QueryResult} */
const resultOf = (command) => ({ command, rowCount: null, oid: 0, rows: [], fields: [] });

/** Finds out how a COMMIT ended during which the connection was lost. Each pool has one. */
export class Resolver {
    #logIn;
    #patienceMillis;
    #warned = false;

    /**
     * @param {() => Promise<Probe>} logIn To the primary, outside of the pool, which may be full.
     * @param {number} patienceMillis
     */
    constructor(logIn, patienceMillis = 30_000) {
        if (!(patienceMillis > 0 && patienceMillis < 2 ** 31)) {
            throw new TypeError('resolveTimeoutMillis must be a positive number below 2 ** 31');
        }
        this.#logIn = logIn;
        this.#patienceMillis = Number(patienceMillis);
    }

    /**
     * Has the server report commit tokens to a new connection, and takes over its COMMIT. A server that cannot resolve
     * commits is still used, as during an upgrade.
     * @param {pg.Client} client
     * @returns {Promise<void>}
     */
    async attach(client) {
        /** @type {Session} */
        const session = { token: '', lostInCommit: false };
        client.connection.on('parameterStatus', ({ parameterName, parameterValue }) => {
            if (parameterName === 'pg_replica.commit_token') session.token = parameterValue;
        });
        client.once('error', () => {
            if (Object(client).readyForQuery) session.statusAtLoss = client.getTransactionStatus();
        });
        const obstacle = await client.query(REPORT_TOKENS).then(
            ({ rows }) => (rows[0]?.function ? '' : NEEDS),
            (error) => (error.code === INSUFFICIENT_PRIVILEGE ? error.message : Promise.reject(error)),
        );
        if (obstacle && !this.#warned) {
            this.#warned = true;
            process.emitWarning(`commits in doubt cannot be resolved: ${obstacle}`);
        }

        const query = client.query.bind(client);
        Object(client).query = (/** @type {any} */ config, /** @type {any} */ values, /** @type {any} */ callback) => {
            const text = typeof config === 'string' ? config : config?.submit ? '' : (config?.text ?? '');
            if (!(session.lostInCommit ? ROLLBACK : COMMIT).test(text)) return query(config, values, callback);
            // Query builders roll back after a failed COMMIT. An error there would hide the outcome.
            const result = session.lostInCommit
                ? Promise.resolve(resultOf('ROLLBACK'))
                : this.#commit(client, query, session, { ...Object(config === text ? {} : config), text });
            const done = [callback, values, config.callback].find((each) => typeof each === 'function');
            if (!done) return result;
            result.then(
                (value) => process.nextTick(done, null, value),
                (error) => process.nextTick(done, error),
            );
        };
    }

    /**
     * @param {any} client
     * @param {(query: pg.Query) => unknown} send
     * @param {Session} session
     * @param {pg.QueryConfig & { query_timeout?: number }} config
     * @returns {Promise<pg.QueryResult>}
     */
    async #commit(client, send, session, config) {
        /** @type {string | undefined} The token at the moment when COMMIT was sent, since its answer clears it. */
        let token;
        const { error, result, lost } = await new Promise((resolve) => {
            const commit = new pg.Query(config, undefined, (error, result) => {
                if (!error || token === undefined || !(error instanceof pg.DatabaseError)) {
                    return resolve({ error, result, lost: error && (token !== undefined || !client._queryable) });
                }
                // The server's error ends only the transaction if the server is then ready for the next one.
                const onEnd = () => resolve({ error, lost: true });
                client.connection.once('end', onEnd).once('readyForQuery', () => {
                    client.connection.off('end', onEnd);
                    resolve({ error });
                });
            });
            const submit = commit.submit.bind(commit);
            commit.submit = (connection) => {
                // In a pipeline the statements before it may not have been answered yet.
                const stale = client.pipeline && (!client.readyForQuery || client._sentQueryQueue.length > 0);
                token = stale ? '' : client.getTransactionStatus() === 'E' ? NOTHING_WRITTEN : session.token;
                return submit(connection);
            };
            send(Object.assign(commit, { query_timeout: config.query_timeout }));
        });
        if (!error) return result;
        if (!lost) throw error;

        session.lostInCommit = true;
        // After query_timeout the connection is still open.
        client.connection.stream.destroy();
        if (token === undefined && !(await this.#endedWithoutCommit(session))) throw error;
        if (token === '') throw unknown(token, 'the server has given no commit token', error);
        if (token && token !== NOTHING_WRITTEN && (await this.#wasCommitted(token))) return resultOf('COMMIT');
        throw failure('40001', 'the transaction was not committed', error);
    }

    /**
     * Whether it is certain that a transaction has ended uncommitted with a connection that was lost before COMMIT was
     * sent. There may have been no transaction, and an earlier statement without an answer may have committed it.
     * @param {Session} session
     * @returns {Promise<boolean>}
     */
    async #endedWithoutCommit({ statusAtLoss, token }) {
        if (statusAtLoss) return statusAtLoss !== 'I';
        return token !== '' && token !== NOTHING_WRITTEN && !(await this.#wasCommitted(token));
    }

    /** @type {(token: string) => Promise<boolean>} Rejects with SQLSTATE 08007 if there is no answer. */
    async #wasCommitted(token) {
        const deadline = setTimeout(this.#patienceMillis, 'late', { ref: false });
        /** @type {any} */
        let last;
        for (let pause = FIRST_PAUSE_MILLIS; ; pause = Math.min(2 * pause, LONGEST_PAUSE_MILLIS)) {
            // All clients of a failed primary ask at the same moment, so each waits a random time.
            const asked = setTimeout(Math.random() * pause).then(() => this.#ask(token));
            const answer = await Promise.race([deadline, asked]).catch((error) => {
                last = error;
            });
            if (answer === 'true' || answer === 'false') return answer === 'true';
            if (/^(3F000|42883)$/.test(last?.code)) throw unknown(token, NEEDS, last);
            if (answer === 'late' || /^(22...|42...|25001)$/.test(last?.code)) {
                throw unknown(token, last?.message ?? 'no primary has answered in time', last);
            }
        }
    }

    /** @type {(token: string) => Promise<string>} */
    async #ask(token) {
        const probe = await this.#logIn();
        try {
            await probe.connected;
            return String((await probe.client.query({ ...QUESTION, values: [token] })).rows[0].answer);
        } finally {
            probe.close();
        }
    }
}
