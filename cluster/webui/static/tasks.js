// The list of tasks, and the page of a task with its history.

import {downloadFile, killTask} from './actions.js';
import {cluster, readTask, taskKey} from './cluster.js';
import {h} from './dom.js';
import {ago, amountsOf, amountsText, isOver, number, portsText, stateKind, stateName, time} from './format.js';
import {badge, breakable, button, facts, heading, link, logsOf, missing, resourceColumns, stateBadge, terminalLink, to} from './parts.js';
import {mayEnd, mayEnter} from './rights.js';
import {ownerOf, servicesOf} from './services.js';
import {table} from './table.js';
import {usageOf} from './usage.js';
import {why} from './why.js';

/** @typedef {import('./cluster.js').Task} Task */

/** @param {string} agent */
export const hostOf = (agent) => cluster.agents.get(agent)?.host ?? cluster.lost.get(agent);

/** @param {string} id */
export const agentLink = (id) => link(to('agents', id), hostOf(id) ?? id);
/** @param {string} id */
export const frameworkLink = (id) => link(to('frameworks', id), cluster.frameworks.get(id)?.framework_info.name || id);
/** Returns the name without the prefix that Chronos adds. The items of a batch job share a name, and get their index. @param {Task} task */
function nameOf({id, name}) {
  const [, job, index] = /^(batch-\d+)-(\d+)\.\d+\.\d+$/.exec(id) ?? [];
  return job && job === name ? `${job}_${index}` : (name || id).replace(/^ChronosTask:/, '');
}
/** @param {Task} task */
export const taskLink = (task) => link(to('tasks', task.framework, task.id), nameOf(task));

/** @param {Task} task */
const sandbox = (task) => to('agents', task.agent, 'frameworks', task.framework, 'executors', task.executor || task.id, 'browse');

/** @param {{healthy?: boolean}} of */
const health = ({healthy}) => healthy === undefined ? '' : healthy ? badge('healthy', 'good') : badge('unhealthy', 'bad');

/** @param {Task} task */
export const taskText = (task) => [nameOf(task), task.name, task.id, stateName(task.state), task.framework, cluster.frameworks.get(task.framework)?.framework_info.name,
  hostOf(task.agent), task.agent].join(' ');

/** @param {string} title @param {Task[]} rows @param {any} empty @param {() => void} changed @param {boolean} [over] the tasks have ended */
export const taskTable = (title, rows, empty, changed, over) => table({
  title, rows, empty, changed, text: taskText,
  columns: [
    {title: 'Task', cell: taskLink, by: nameOf},
    {title: 'State', cell: (task) => h('span', {class: 'states'}, stateBadge(task.state), !isOver(task.state) && task.healthy === false && health(task)), by: (task) => stateName(task.state)},
    {title: 'Framework', cell: (task) => frameworkLink(task.framework), by: (task) => cluster.frameworks.get(task.framework)?.framework_info.name},
    {title: 'Host', cell: (task) => agentLink(task.agent), by: (task) => hostOf(task.agent)},
    ...over ? [{title: 'Message', cell: (/** @type {Task} */ task) => task.message, by: (/** @type {Task} */ task) => task.message}] :
      resourceColumns((/** @type {Task} */ task) => task).filter(({title}) => title !== 'GPUs' && title !== 'Disk'),
    {title: over ? 'Finished' : 'Updated', cell: (task) => ago(task.time), by: (task) => task.time},
    {title: 'Output', cell: (task) => h('span', {class: 'whole'}, ['stdout', 'stderr'].map((name) => [
      h('a', {href: `${sandbox(task)}?file=${name}`, 'aria-label': `${name} of ${task.name}`}, name), ' ']))},
  ],
});

const noTasks = () => ['No running tasks. ', servicesOf('marathon').length > 0 ? ['Create a service on the page ', link('#/apps', 'Apps'), ', or use “Run a command”.'] :
  'Use “Run a command” on the master’s web UI, or “troupe execute --name=hello --command=…”. Frameworks launch tasks, too.'];

/** The period for recent failures: one hour. */
const lately = 3600;

/** Links to the app or job of a task. @param {Task} task */
export function ownerLink(task) {
  const owner = ownerOf(task);
  return owner && link(owner.href, owner.name);
}

/** Returns the failures of the last hour by the names of their tasks, with the latest one first. @param {Task[]} tasks @param {() => void} changed */
function failures(tasks, changed) {
  const failed = tasks.filter((task) => stateKind(task.state) === 'bad' && (task.time ?? 0) > Date.now() / 1000 - lately).sort((a, b) => (b.time ?? 0) - (a.time ?? 0));
  if (failed.length === 0) return null;
  const rows = [...Map.groupBy(failed, (task) => taskKey(task.framework, task.name)).values()].map((all) => ({last: all[0], count: all.length}));
  return table({
    title: 'Failed in the last hour', rows, empty: '', changed, text: ({last}) => `${taskText(last)} ${last.message}`,
    columns: [
      {title: 'Name', cell: ({last}) => ownerLink(last) ?? taskLink(last), by: ({last}) => last.name},
      {title: 'Failures', number: true, cell: ({count}) => number(count), by: ({count}) => count},
      {title: 'Last', cell: ({last}) => ago(last.time), by: ({last}) => last.time},
      {title: 'Message', cell: ({last}) => last.message, by: ({last}) => last.message},
      {title: 'Framework', cell: ({last}) => frameworkLink(last.framework), by: ({last}) => last.framework},
      {title: 'Output', cell: ({last}) => h('span', {class: 'whole'}, h('a', {href: `${sandbox(last)}?file=stderr`, 'aria-label': `stderr of ${last.name}`}, 'stderr'), ' ',
        h('a', {href: logsOf(last.framework, last.name), 'aria-label': `All logs of ${last.name}`}, 'all logs'))},
    ],
  });
}

/** Returns the selected tasks, with the newest first. @param {(task: Task) => boolean} select @param {() => void} changed */
export function taskTables(select, changed) {
  const all = [...cluster.tasks.values()].filter(select).reverse();
  return [
    failures(all, changed),
    taskTable('Active tasks', all.filter((task) => !isOver(task.state)), noTasks(), changed),
    taskTable('Finished tasks', all.filter((task) => isOver(task.state)).sort((a, b) => (b.time ?? 0) - (a.time ?? 0)), 'No finished tasks.', changed, true),
  ];
}

/** Returns all tasks, or the newest ones while the others are being read. @param {() => void} changed */
const allTasks = (changed) => cluster.known ? taskTables(() => true, changed) : [
  cluster.newest.length > 0 && taskTable('Newest tasks', cluster.newest, '', changed),
  h('p', {class: 'empty'}, `Loading all tasks… ${cluster.tasks.size > 0 ? number(cluster.tasks.size) : ''}`),
];

/** @type {Page} */
export const taskList = {title: 'Tasks', early: true, show: (changed) => [heading('Tasks'), ...allTasks(changed)]};

/** Opens the output of a task of which only the ID is known, as `troupe cat` does. @param {string} id @param {string} [file] @returns {Page} */
export const lastOutput = (id, file = 'stdout') => ({
  title: file,
  show() {
    const task = [...cluster.tasks.values()].findLast((task) => task.id === id);
    if (task) location.replace(`${sandbox(task)}?file=${file}`);
    return missing('task', id, 'The master only keeps the most recent tasks of each framework.');
  },
});

/** @param {string} framework @param {string} id @returns {Page} */
export function oneTask(framework, id) {
  /** @type {any} data that is not in the table */
  let more;
  let seen = '';
  const reasons = why('task', id);
  const label = (/** @type {string} */ key) => more?.labels?.find((/** @type {any} */ one) => one.key === key)?.value;
  const usage = usageOf(framework, id);
  return {
    title: 'Task', gradual: true,
    async read() {
      [more] = await Promise.all([readTask(framework, id), reasons.read(), usage.read()]);
    },
    show(changed) {
      const task = cluster.tasks.get(taskKey(framework, id));
      if (!task) return missing('task', id, 'The master only keeps the most recent tasks of each framework.');
      if (seen !== `${task.state} ${task.time}`) { // The history has new entries.
        seen = `${task.state} ${task.time}`;
        this.read?.(changed).then(changed, () => {}); // The request is repeated soon, and then shows the error.
      }
      return [
        heading(['Task ', nameOf(task)], [stateBadge(task.state), !isOver(task.state) && health(task)],
          ['stdout', 'stderr'].map((name) => h('a', {class: 'button', href: `${sandbox(task)}?file=${name}`}, name)),
          h('a', {class: 'button', href: sandbox(task)}, 'Files'), h('a', {class: 'button', href: logsOf(framework, task.name)}, 'All logs'),
          task.state === 'TASK_RUNNING' && mayEnter(label('troupe.group') ?? '/', label('troupe.confined') === 'true') &&
            [button('File of its image…', () => downloadFile(task)), terminalLink(framework, id, 'button')],
          !isOver(task.state) && mayEnd(label('troupe.group') ?? '/', label('troupe.confined') === 'true') && button('Kill…', () => killTask(task), true)),
        reasons.show(),
        facts([
          ['Command', usage.command() && h('code', null, usage.command())],
          ['App or job', ownerLink(task)], ['Framework', frameworkLink(framework)], ['Host', agentLink(task.agent)], ['Resources', amountsText(task)], ['Current usage', usage.text()],
          ['Ports', portsText(amountsOf(more?.resources).ports)], ['Labels', breakable((more?.labels ?? []).map((/** @type {any} */ l) => `${l.key}=${l.value ?? ''}`).join(', '))],
          ['Executor', task.executor], ['ID', h('code', null, id)],
        ]),
        table({
          title: 'History', rows: /** @type {any[]} */ (more?.statuses ?? []), empty: more ? 'No status updates yet.' : undefined, changed,
          columns: [
            {title: 'Time', cell: (status) => time(status.timestamp)}, {title: 'State', cell: (status) => stateBadge(status.state)},
            {title: 'Message', cell: (status) => status.timestamp === task.time ? task.message : ''}, // This is only known for the last status.
            {title: 'Health', cell: (status) => health(status)},
          ],
        }),
      ];
    },
  };
}
