// The instances of an app, or its members with their volumes.

import {killInstance} from './appforms.js';
import {hostName} from './cluster.js';
import {h} from './dom.js';
import {ago, seconds} from './format.js';
import {badge, button, instanceLink, outputLinks, stateBadge, terminalLink} from './parts.js';
import {mayChange, mayEnter} from './rights.js';
import {marks} from './rollout.js';
import {isComputed} from './scaling.js';
import {servicesOf} from './services.js';
import {table} from './table.js';
import {volumeSummary} from './volumes.js';

/** @typedef {import('./marathonstate.js').App} App */
/** @typedef {import('./volumes.js').Volume} Volume */

/** @param {any} task */
const health = ({healthCheckResults: results = []}) => results.length === 0 ? badge('unknown', 'over') :
  results.every((/** @type {any} */ result) => result.alive) ? badge('healthy', 'good') :
    [badge('unhealthy', 'bad'), ' ', results.map((/** @type {any} */ result) => result.lastFailureCause).filter(Boolean).join('; ')];

/** Links to the ports of a task. @param {any} task */
export const portLinks = ({host, ports = []}) => ports.map((/** @type {number} */ port) => [h('a', {class: 'whole', href: `http://${host}:${port}/`}, `${hostName(host)}:${port}`), ' ']);

/** @param {App} app @param {string} framework @returns {import('./table.js').Column<any>[]} */
const taskColumns = (app, framework) => [
  {title: 'Instance', cell: (task) => instanceLink(framework, task.id)},
  {title: 'Host', cell: (task) => task.ports?.length ? portLinks(task) : hostName(task.host)},
  {title: 'State', cell: (task) => [stateBadge(task.state), marks(task)]},
  {title: 'Health', cell: (task) => !!app.healthChecks?.length && health(task)},
  {title: 'Version', cell: ({version}) => h('span', {title: `Version ${version}`}, version < (app.versionInfo?.lastConfigChangeAt ?? '') ? ['of ', ago(seconds(version))] : 'latest')},
  {title: 'Started', cell: (task) => ago(seconds(task.startedAt ?? task.stagedAt))},
  {title: 'Output', cell: (task) => outputLinks(framework, task.slaveId, task.id)},
  {title: 'Terminal', cell: (task) => servicesOf('marathon').length > 0 && task.state === 'TASK_RUNNING' && mayEnter(app.id, !!app.confined) && terminalLink(framework, task.id)},
  {title: 'Change', cell: (task) => mayChange(app.id) && button('Kill…', () => killInstance(app, task), true)},
];

/** @param {App} app @param {string} framework @param {() => void} changed */
export const instanceTable = (app, framework, changed) => table({
  title: 'Instances', rows: app.tasks ?? [], first: 20, changed, columns: taskColumns(app, framework),
  empty: !app.tasks ? undefined : app.instances === 0 && !isComputed(app) ? `The app is suspended.${mayChange(app.id) ? ' Use “Scale…” to start it again.' : ''}` : 'No running instances.',
});

/**
 * Shows each member, also while it has no task.
 * @param {App} app @param {string} framework @param {Volume[]} volumes the current generations @param {() => void} changed
 */
export function memberTable(app, framework, volumes, changed) {
  const tasks = app.tasks ?? [];
  const rows = Array.from({length: Math.max(app.members ?? 0, ...tasks.map(({member = -1}) => member + 1))}, (_, number) =>
    ({number, task: tasks.findLast(({member}) => member === number), own: volumes.filter(({member}) => member === number)}));
  /** @typedef {typeof rows[number]} Member */
  /** @type {Record<string, (member: Member) => any>} */
  const withoutTask = {Host: ({own}) => hostName(own[0]?.host), State: () => app.instances === 0 ? badge('stopped', 'over') : badge('not running', 'bad')};
  const [instance, host, state, healthy, ...others] = taskColumns(app, framework).map(({title, cell}) =>
    ({title, cell: (/** @type {Member} */ member) => member.task ? cell(member.task) : withoutTask[title]?.(member)}));
  return table({
    title: 'Members', rows: app.tasks ? rows : [], changed,
    columns: [
      {title: 'Member', cell: ({number, task, own}) => h('strong', {class: 'whole'}, task?.memberName ?? own[0]?.memberName ?? number)},
      ...app.primary ? [{title: 'Role', cell: (/** @type {Member} */ {task}) => task?.primary ? 'primary' : task?.primary === false && task.state === 'TASK_RUNNING' ? 'standby' : ''}] : [],
      state, healthy, host, {title: 'Volumes', cell: ({own}) => own.map(volumeSummary)}, instance, ...others.filter(({title}) => title !== 'Started'),
    ],
  });
}
