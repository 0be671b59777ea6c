// The overview of the cluster.

import {noAgents} from './agents.js';
import {chart, Samples} from './chart.js';
import {call} from './cluster.js';
import {diskMeter, readDisks} from './disks.js';
import {h} from './dom.js';
import {ago, measured, number} from './format.js';
import {badge, bar, facts, heading, notice} from './parts.js';
import {read} from './request.js';
import {operates, seesOnlyGroups} from './rights.js';
import {allTasks} from './tasks.js';
import {readTroubles, troubles} from './troubles.js';

/** @type {Record<string, number>|undefined} */
let metrics;
/** @type {any} */
let about;
const samples = new Samples();

/** The counters below the meters: metric, title, type, and the page with details. */
const counted = /** @type {[string, string, string, string][]} */ ([
  ['slaves_active', 'agents active', 'good', '#/agents'], ['slaves_disconnected', 'agents disconnected', 'bad', '#/agents'],
  ['slaves_unreachable', 'agents unreachable', 'bad', '#/agents'], ['frameworks_active', 'frameworks active', 'good', '#/frameworks'],
  ['frameworks_disconnected', 'frameworks disconnected', 'warn', '#/frameworks'],
  ['tasks_running', 'tasks running', 'good', '#/tasks?active-tasks=running'], ['tasks_staging', 'tasks staging', 'warn', '#/tasks?active-tasks=staging'],
  ['tasks_starting', 'tasks starting', 'warn', '#/tasks?active-tasks=starting'], ['tasks_killing', 'tasks killing', 'warn', '#/tasks?active-tasks=killing'],
  ['tasks_unreachable', 'tasks unreachable', 'bad', '#/tasks?active-tasks=unreachable'],
]);

/** "1 agent active", "2 agents active". @param {number} n @param {string} title */
const count = (n, title) => `${number(n)} ${n === 1 ? title.replace(/^(\w+)s /, '$1 ') : title}`;

/** @param {Record<string, number>} all */
const resources = (all) => h('div', {class: 'meters'}, measured.map(({name, title, format}) => {
  const [total, used] = [all[`master/${name}_total`], all[`master/${name}_used`]];
  const real = name === 'disk' && diskMeter(used);
  if (real || !total) return real;
  const taken = all[`allocator/mesos/resources/${name}/offered_or_allocated`] ?? used;
  return h('div', {class: 'meter'},
    h('div', {class: 'name'}, title),
    h('p', null, h('strong', null, format(used)), ` of ${format(total)} allocated`, taken - used > 0.01 && `, ${format(taken - used)} offered`),
    bar(used / total, Math.max(0, taken - used) / total),
    // One sample shows no more than the bar, and loading the charts would delay the rest of the page.
    samples.all.length < 2 ? h('div', {class: 'plot-space'}) : chart(`${title} allocated`, {
      unit: format === number ? 'number' : 'bytes', points: samples.of(`master/${name}_used`, `master/${name}_total`, format === number ? 1 : 2 ** 20), step: 15_000, limit: 'total', low: true,
    }));
}));

async function readMaster() {
  const [master, version] = await Promise.all([call({type: 'GET_MASTER'}).then((answer) => answer.json()), read('/version')]);
  about = {...master.get_master, ...version};
}

async function readMetrics() {
  try {
    if (!seesOnlyGroups()) samples.add(metrics = await read('/metrics/snapshot'));
  } catch (error) {
    if (/** @type {any} */ (error).status !== 403) throw error; // The rest of the page is still useful.
  }
}

/** @type {import('./shell.js').Page} */
export const overview = {
  title: 'Overview', early: true,
  async read(changed) {
    readDisks().then(changed); // The other parts don't wait for an agent that may be down.
    await Promise.all([readMetrics(), readTroubles(), ...about ? [] : [readMaster()]].map((part) => part.then(changed))); // Each part is shown when it arrives.
  },
  show(changed) {
    const empty = metrics && metrics['master/slaves_connected'] + metrics['master/slaves_disconnected'] === 0;
    return [
      heading('Overview'),
      troubles(empty ? () => true : undefined), // All is well only with agents.
      empty ? notice(noAgents) : metrics && resources(metrics),
      metrics && h('p', {class: 'states'}, counted.filter(([name], i) => i === 0 && !empty || metrics?.[`master/${name}`]).map(([name, title, kind, to]) =>
        h('a', {href: to}, badge(count(metrics?.[`master/${name}`] ?? 0, title), kind)))),
      allTasks(changed),
      about && facts([
        ['Leading master', h(operates() ? 'a' : 'span', {href: operates() && '#/masters'}, `${about.master_info.hostname}:${about.master_info.port}`)], ['Elected', ago(about.elected_time)],
        ['Started', ago(about.start_time)], ['Version of the Mesos API', about.version],
      ]),
    ];
  },
};
