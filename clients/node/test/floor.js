// The application of PlainDriverFloorTest, which describes it. pg sends no cancel request, and gives up on the statement.
import { setTimeout } from 'node:timers/promises';
import { Pool } from 'pg-replica-pool';

const connectionString = process.env.CLUSTER_URL;
const writers = { node_kept: {}, node_login: { maxUses: 1 }, node_cancel: { query_timeout: 1000 } };

for (const [name, config] of Object.entries(writers)) {
    const pool = new Pool({ connectionString, ...config });
    (async () => {
        for (; ; await setTimeout(200)) {
            await pool.query('INSERT INTO orders (client) VALUES ($1)', [name]).catch(() => {});
        }
    })();
}

// pg has no COPY of its own. In a pipeline, the server does not read the second statement during the first.
const loader = await new Pool({ connectionString, pipeline: true }).connect().catch(console.log);
Promise.all([
    loader?.query('INSERT INTO slow VALUES (0)'),
    loader?.query('SELECT length($1::text)', [' '.repeat(30_000_000)]),
]).then(
    ([first]) => console.log(first ? 'copy succeeded' : 'copy failed to log in'),
    (error) => console.log(`copy failed ${error}`),
);
console.log(`writers ${Object.keys(writers).join(' ')}`);
process.stdin.on('end', () => process.exit()).resume();
