// The pages at an agent's own address: its tasks, files, flags and log.

import {call, cluster, putFramework, putTask, usage} from './cluster.js';
import {diskMeter, readDisks} from './disks.js';
import {h} from './dom.js';
import {files} from './files.js';
import {ago, amounts, daemonOf} from './format.js';
import {flagList} from './master.js';
import {facts, heading, loading, meters} from './parts.js';
import {read} from './request.js';
import {browse} from './sandbox.js';
import {run} from './shell.js';
import {taskTables} from './tasks.js';

files.root = '/files';

/** The agent's state. @type {any} */
let self;

/** @param {import('./format.js').Amounts} used */
const resources = (used) => meters(amounts(self.resources), used, amounts(), diskMeter(used.disk));

/** @type {Page} */
const overview = {
  title: 'Agent', early: true,
  async read() {
    const [{get_agent: {agent_info: info}}, {get_state: state}, about] = await Promise.all([
      ...['GET_AGENT', 'GET_STATE'].map(async (type) => (await call({type})).json()), read('/state'), readDisks(),
    ]);
    self = {...about, ...info};
    if (info.id) cluster.agents.set(info.id.value, /** @type {any} */ ({host: info.hostname}));
    for (const known of [cluster.tasks, cluster.frameworks]) known.clear();
    for (const framework of [...state.get_frameworks?.frameworks ?? [], ...state.get_frameworks?.completed_frameworks ?? []]) putFramework(framework);
    const tasks = state.get_tasks ?? {};
    for (const list of ['completed_tasks', 'terminated_tasks', 'queued_tasks', 'launched_tasks']) tasks[list]?.forEach(putTask);
  },
  show: (changed) => self ? [
    heading(['Agent ', self.hostname]),
    resources(usage('agent').get(self.id?.value) ?? amounts()),
    ...taskTables(() => true, changed),
    facts([['ID', h('code', null, self.id?.value ?? 'Not registered yet')], ['Started', ago(self.start_time)], ['Version of the Mesos API', self.version]]),
  ] : [heading('Agent'), loading()],
};

/** Supports the same addresses as the master's pages, for this agent. @param {string[]} path @param {URLSearchParams} query @returns {Page} */
function find([first, ...rest], query) {
  const agent = self?.id?.value ?? '';
  switch (first) {
    case 'flags': return flagList;
    case 'log': return browse(agent, '/slave/log', null);
    case 'tasks': return browse(agent, `/frameworks/${rest[0]}/executors/${rest[1]}/runs/latest`, query.get('file'));
    case 'agents':
      if (rest[1] === 'browse') return browse(agent, query.get('path') ?? '/', query.get('file'));
      if (rest[5] === 'browse') return browse(agent, `/frameworks/${rest[2]}/executors/${rest[4]}/runs/latest`, query.get('file'));
  }
  return overview;
}

run({name: () => daemonOf('Agent', self?.cluster), menu: () => ({entries: [['', 'Overview'], ['flags', 'Flags'], ['log', 'Log']]}), find, source: () => ({known: !!self, trouble: ''})});
