// The Node.js application of LibraryCalls in the harness, which describes it.
import { createInterface } from 'node:readline';
import pg from 'pg';
import { Pool } from 'pg-replica-pool';

const length = Number(process.env.CONNECTIONS);
const config = { connectionString: process.env.CLUSTER_URL, max: length + 1 };
const pool = process.env.PLAIN ? new pg.Pool(config) : new Pool({ ...config, resolveCommits: true });
const clients = [];
while (clients.length < length) clients.push(await pool.connect());

for await (const line of createInterface({ input: process.stdin })) {
    const [call, times] = line.split(' ');
    for (let turn = 0; turn < Number(times); turn++) {
        if (call === 'login') {
            (await pool.connect()).release(true);
        } else {
            for (const sql of ['BEGIN', 'INSERT INTO calls VALUES (1)', 'COMMIT'])
                await clients[turn % length].query(sql);
        }
    }
    const { user, system } = process.cpuUsage();
    console.log(String(1000 * (user + system)));
}
