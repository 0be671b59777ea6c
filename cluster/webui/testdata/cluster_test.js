// A page that is open for days keeps what runs, and of what has ended not more and more. An agent that can't be reached, of which the stream
// tells nothing, is gone as soon as its page is read.

import assert from 'node:assert/strict';
import {cluster, follow, readAgent} from './cluster.js';

const record = (event) => `${JSON.stringify(event).length}\n${JSON.stringify(event)}`;
const added = (id, state) => record({type: 'TASK_ADDED', task_added: {task: {task_id: {value: id}, framework_id: {value: 'F'}, agent_id: {value: 'S'}, name: id, state}}});
const ended = Array.from({length: 100_000}, (_, i) => added(`ended-${i}`, 'TASK_FINISHED'));
const answers = {
  '/tasks': '{"tasks": []}',
  '/state-rows': '["agent","S","host",5051,"slave(1)@10.0.0.1:5051",true,false,null,1.0,4.0,0.0,64.0,0.0,0.0,0.0,0.0,0.0,0.0,0.0,0.0,0.0]\n' +
    '["agent","J","10.0.0.2",5051,"slave(1)@10.0.0.2:5051",true,false,null,1.0,4.0,0.0,64.0,0.0,0.0,0.0,0.0,0.0,0.0,0.0,0.0,0.0,"host2"]\n',
  '/api/v1': added('runs', 'TASK_RUNNING') + ended.join(''),
  '/slaves?slave_id=S': '{"slaves": []}',
};
const root = new URL('..', import.meta.url).href; // where the modules take the daemon to be
globalThis.fetch = async (address) => new Response(answers[`/${address.slice(root.length)}`], {headers: {'Troupe-Next-Event': 'M:0'}});

await new Promise((resolve) => {
  follow(() => cluster.trouble && resolve()); // the stream has ended
});
assert.equal(cluster.trouble, 'The master closed the connection.');
assert(cluster.tasks.has('F/runs') && cluster.tasks.has('F/ended-99999'));
assert(cluster.tasks.size < 25_000, `${cluster.tasks.size} tasks are kept`);

assert.equal(cluster.agents.get('S').host, 'host');
assert.deepEqual([cluster.agents.get('J').host, cluster.agents.get('J').hostname], ['host2', '10.0.0.2']);
await readAgent('S');
assert(!cluster.agents.has('S'));

// Another master is no remedy for a lack of rights.
assert(!cluster.isDenied);
globalThis.fetch = async () => new Response('ann has no grant', {status: 403});
while (!cluster.trouble.includes('no grant')) await new Promise((resolve) => setTimeout(resolve, 50));
assert(cluster.isDenied);
process.exit(); // or it would subscribe again
