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
const app = {id: '/web', cmd: 'serve\n', instances: 1, cpus: 1, mem: 32, disk: 0, env, secrets: {db: {source: 'shop/db'}}, labels: {'a=b': 'c', team: 'shop'},
  container: {type: 'DOCKER', docker: {image: 'shop:1'}, portMappings: [{containerPort: 0, hostPort: 0}]}, networks: [{mode: 'container/bridge'}]};
const shown = {id: app.id, cmd: 'serve', instances: 1, cpus: 1, mem: 32, disk: 0, env: lines(env), labels: lines(app.labels), image: 'shop:1', port: '', health: '',
  domain: '', secrets: 'DB=shop/db', volumes: ''};
assert.equal(lines(env), 'FIRST=1\nSPACES= x \nLAST=y ');
assert.match(hidden(env), /CONFIG, DB/);
assert.equal(hidden({A: '1'}), undefined);
assert.deepEqual(fromForm(form(shown), app), app);
assert.deepEqual(fromForm(form({...shown, cmd: 'run', env: 'CONFIG=new\nADDED=1'}), app), {...app, cmd: 'run', env: {CONFIG: 'new', DB: {secret: 'db'}, ADDED: '1'}});

// Domains, secrets and volumes have their own fields.
const edited = (changes, before = app) => fromForm(form({...shown, ...changes}), before);
assert.deepEqual(edited({domain: 'shop.test'}).labels, {...app.labels, TROUPE_DOMAIN: 'shop.test'});
assert.deepEqual(edited({}, edited({domain: 'shop.test'})), app);
assert.deepEqual(edited({secrets: ''}).secrets, {});
assert.deepEqual(edited({secrets: 'DB=shop/db\nKEY=shop/key'}).secrets, {db: {source: 'shop/db'}, KEY: {source: 'shop/key'}});
assert.throws(() => edited({secrets: 'FIRST=shop/db'}), /FIRST is also in Environment/);
const secretFile = {containerPath: '/run/db', secret: 'db'};
const withFile = {...app, container: {...app.container, volumes: [secretFile]}};
const other = edited({secrets: 'DB=shop/other'}, withFile);
assert.deepEqual([other.secrets[other.env.DB.secret], other.secrets.db], [{source: 'shop/other'}, {source: 'shop/db'}]);

const stateful = edited({volumes: 'data:/data:2GB\nseed:/seed:ro'}, withFile);
assert.deepEqual(stateful.container.volumes, [secretFile,
  {containerPath: '/data', mode: 'RW', persistent: {name: 'data', size: 2048}}, {containerPath: '/seed', mode: 'RO', persistent: {name: 'seed'}}]);
assert.equal(stateful.upgradeStrategy.maximumOverCapacity, 0);
stateful.container.volumes[1].persistent.backup = {live: true};
assert.deepEqual(edited({volumes: 'data:/data:2048MB\nseed:/seed:ro'}, stateful), stateful);
assert.deepEqual(edited({volumes: 'data:/data:3GB'}, stateful).container.volumes.at(-1).persistent, {name: 'data', size: 3072, backup: {live: true}});
assert.equal(edited({volumes: 'data:/data:shared'}, stateful).container.volumes.at(-1).persistent.shared, true);
assert.throws(() => edited({volumes: '/data'}), /Volumes: expected/);

const job = {name: 'report', owner: '', command: 'set -e\nreport\n', description: '', cpus: 1, mem: 32, disk: 0, retries: 2, schedule: '@daily', scheduleTimeZone: 'UTC', parents: [],
  environmentVariables: [{name: 'KEY', value: '-----BEGIN-----\nAB==\n'}, {name: 'A', value: '1'}]};
assert.deepEqual(jobFromForm(form({...job, command: job.command.trim(), zone: 'UTC', parents: '', env: 'A=1'}), job), job);

const dump = {...job, environmentVariables: [{name: 'PGPASSWORD', secret: 'shop/db'}], container: {type: 'MESOS', image: 'postgres:17', network: 'HOST'}};
const typed = {...job, zone: 'UTC', parents: '', env: ''};
assert.deepEqual(jobFromForm(form({...typed, image: 'postgres:18'}), dump), {...dump, container: {...dump.container, image: 'postgres:18'}});

// Arguments are a list in JSON. A domain needs the port of the image.
const service = {...app, args: ['sh', '-c', 'a\nb']};
delete service.cmd;
assert.deepEqual(edited({cmd: JSON.stringify(service.args)}, service), service);
assert.deepEqual(edited({cmd: '["serve", "-v"]'}), {...service, args: ['serve', '-v']});
assert.deepEqual(edited({cmd: '[ "$A" ] && serve'}, app).cmd, '[ "$A" ] && serve');
assert.deepEqual(edited({cmd: 'run'}, service), {...app, cmd: 'run'});
assert.throws(() => edited({cmd: '["serve"'}), /Command: expected/);
assert.deepEqual(edited({domain: 'shop.test'}, {}).portDefinitions, []); // Marathon refuses this.
assert.equal(edited({domain: 'shop.test', port: 80}, {}).container.portMappings[0].containerPort, 80);

const canary = {...app, upgradeStrategy: {maximumOverCapacity: 1, canary: {}}};
assert.deepEqual(edited({canaries: 1}, canary), canary);
assert.deepEqual(edited({canaries: ''}, canary).upgradeStrategy, {maximumOverCapacity: 1});
assert.deepEqual(edited({canaries: 2, promotion: 60}).upgradeStrategy, {canary: {instances: 2, promoteAfterSeconds: 60}});
assert.throws(() => edited({promotion: 60}), /Canaries: enter/);
