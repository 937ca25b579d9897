// Says "ready", and is told on its standard input that the primary is frozen. It exits once all its waits have ended.
// DriversTest runs this.
import { once } from 'node:events';
import { Pool } from 'pg-replica-pool';

// Each wait has a pool of its own, so that none of them is ended for another.
const [listening, full] = [1, 2].map(() => new Pool({ connectionString: process.env.CLUSTER_URL, max: 1 }));
const listener = await listening.connect();
await listener.on('notification', console.log).query('LISTEN orders');
const last = await full.connect();
const queued = full.query('SELECT 1');
console.log('ready');
await once(process.stdin, 'data');

// The pool serves its queue only when the frozen server's connection has ended.
last.release(true);
await Promise.all([
    once(listener, 'error').then(() => console.log('the listener has an error')),
    queued.then(() => console.log('the queue is served')),
]);
process.exit();
