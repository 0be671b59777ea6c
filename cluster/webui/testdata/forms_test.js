// The forms of apps and jobs keep what they can't show: values with several lines, secrets, and spaces around a command.
// Otherwise, a change of the number of instances would also change these, and replace all instances.

import assert from 'node:assert/strict';
import {fromForm} from './appforms.js';
import {hidden, lines} from './definition.js';
import {fromForm as jobFromForm} from './jobforms.js';

const form = (values) => {
  const data = new FormData();
  for (const [name, value] of Object.entries(values)) data.set(name, String(value));
  return data;
};

const env = {FIRST: '1', CONFIG: 'a=1\nb=2\n', SPACES: ' x ', DB: {secret: 'db'}, LAST: 'y '};
const app = {id: '/web', cmd: 'serve\n', instances: 1, cpus: 1, mem: 32, disk: 0, env, labels: {'a=b': 'c', team: 'shop'},
  container: {type: 'DOCKER', docker: {image: 'shop:1'}, portMappings: [{containerPort: 0, hostPort: 0}]}, networks: [{mode: 'container/bridge'}]};
const shown = {id: app.id, cmd: 'serve', instances: 1, cpus: 1, mem: 32, disk: 0, env: lines(env), labels: lines(app.labels), image: 'shop:1', port: '', health: ''};
assert.equal(lines(env), 'FIRST=1\nSPACES= x \nLAST=y ');
assert.match(hidden(env), /CONFIG, DB/);
assert.equal(hidden({A: '1'}), undefined);
assert.deepEqual(fromForm(form(shown), app), app);
assert.deepEqual(fromForm(form({...shown, cmd: 'run', env: 'CONFIG=new\nADDED=1'}), app), {...app, cmd: 'run', env: {CONFIG: 'new', DB: {secret: 'db'}, ADDED: '1'}});

const job = {name: 'report', owner: '', command: 'set -e\nreport\n', description: '', cpus: 1, mem: 32, disk: 0, retries: 2, schedule: '@daily', scheduleTimeZone: 'UTC', parents: [],
  environmentVariables: [{name: 'KEY', value: '-----BEGIN-----\nAB==\n'}, {name: 'A', value: '1'}]};
assert.deepEqual(jobFromForm(form({...job, command: job.command.trim(), zone: 'UTC', parents: '', env: 'A=1'}), job), job);

const dump = {...job, environmentVariables: [{name: 'PGPASSWORD', secret: 'shop/db'}], container: {type: 'MESOS', image: 'postgres:17', network: 'HOST'}};
const typed = {...job, zone: 'UTC', parents: '', env: ''};
assert.deepEqual(jobFromForm(form({...typed, image: 'postgres:18'}), dump), {...dump, container: {...dump.container, image: 'postgres:18'}});
