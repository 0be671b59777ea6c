// The next steps of problems and reasons. The servers name an action with its arguments; see package reason.

import {cluster} from './cluster.js';
import {taskName} from './marathonstate.js';
import {button, link, logsOf, ofCluster, to} from './parts.js';
import {escaped} from './request.js';
import {servicesOf} from './services.js';

/**
 * @typedef {{text?: string, action: string, arguments?: string[]}} Step
 * @typedef {Record<string, ((...args: string[]) => void)|undefined|false>} Changes the dialogs for the actions that the user may take on this page
 * @typedef {{title: string, href?: string, service?: string}} Target service: the kind of service that has the page
 */

/** @param {string} title @param {string} hash @returns {Target} */
const page = (title, hash) => ({title, href: ofCluster(hash)});

/** @type {Target} */
const apps = {title: 'Open apps', href: '#/apps', service: 'marathon'};

/** @param {string} [id] @returns {Target} */
const app = (id) => id ? {title: `Open app ${id}`, href: `#/apps${escaped(id)}`, service: 'marathon'} : apps;

/** @param {string} [id] @returns {Target} */
const group = (id) => id ? {title: `Open group ${id}`, href: `#/group${escaped(id)}`, service: 'marathon'} : apps;

/** @param {string} name @returns {Target} */
const job = (name) => ({title: `Open job ${name}`, href: to('jobs', name), service: 'chronos'});

/** @param {string} id */
const batchJob = (id) => page(`Open batch job ${id}`, to('batch', id));

/** Host paths have no page of their own. @param {string} [id] of a volume, or of one of its generations */
function volume(id = '') {
  const [name] = id.split('@');
  return name.startsWith('/') ? page(`Open volume ${name}`, `#/volumes${escaped(name)}`) : page('Open volumes', '#/volumes');
}

/** @param {string} name of a host, or the ID of its agent */
function host(name) {
  const agent = [...cluster.agents.values()].find(({id, host, hostname}) => [id, host, hostname].includes(name));
  return page(`Open host ${agent?.host ?? cluster.lost.get(name) ?? name}`, to('agents', agent?.id ?? name));
}

/** @param {string} id of an app @returns {Target} */
function appLogs(id) {
  const [service] = servicesOf('marathon');
  return {title: 'Read its logs', href: service && logsOf(service.framework_id, taskName(id))};
}

/** @param {string} task @param {string} [file] */
const taskFile = (task, file = 'stdout') => page(`Read its ${file === 'stderr' ? 'error output' : 'output'}`, to('output', task, file));

/** @param {string} name */
export const searchFor = (name) => page(`See why: ${name}`, `#/search?${new URLSearchParams({for: name})}`);

/** For each action, the page that shows its result or has its button. @type {Record<string, (...args: string[]) => Target>} */
const targets = {
  'explain': (name) => name.startsWith('/') ? app(name) : searchFor(name),
  'show-app': app, 'start': app, 'restart': app, 'restart-pulling': app, 'scale': app, 'roll-back': app, 'cancel': app, 'promote': app, 'wipe': app,
  'app-logs': appLogs, 'previous-logs': appLogs, 'task-logs': taskFile, 'task-file': taskFile, 'check-logs': taskFile,
  'start-group': group, 'roll-back-group': group, 'list-revisions': group,
  'show-job': job, 'job-logs': job, 'run-job': job,
  'show-batch': batchJob, 'batch-logs': batchJob, 'retry-batch': batchJob,
  'mark-gone': host, 'reactivate': host,
  'create-snapshot': volume, 'check-snapshots': volume, 'prune-snapshots': volume, 'list-snapshots': volume,
  'show-volume': volume, 'list-apps': () => apps, 'list-batch': () => page('Open batch jobs', '#/batch'),
  'list-volumes': () => ({title: 'Open volumes', href: '#/volumes', service: 'marathon'}),
  'list-jobs': () => ({title: 'Open jobs', href: '#/jobs', service: 'chronos'}),
  'ask-master': (address) => ({title: `Open master ${address}`, href: /^[\w.:[\]-]+:\d+/.exec(address)?.[0].replace(/.+/, '//$&/')}),
  'set-secret': () => page('Open secrets', '#/secrets'),
  'restore-secret': () => page('Open secrets', '#/secrets'),
  'test-receiver': () => page('Open alerts', '#/alerts'),
  'end-maintenance': () => page('Open maintenance', '#/maintenance'),
  'list-windows': () => page('Open maintenance', '#/maintenance'),
  'list-agents': () => page('Open hosts', '#/agents'),
  'list-frameworks': () => page('Open frameworks', '#/frameworks'),
  'list-grants': () => page('Open access', '#/access'),
  'list-tokens': () => page('Open access', '#/access'),
  'list-images': () => page('Open images', '#/images'),
  'list-masters': () => page('Open masters', '#/masters'),
  'list-problems': () => page('Open problems', '#/problems'),
  'list-quotas': () => page('Open roles', '#/roles'),
  'list-roles': () => page('Open roles', '#/roles'),
  'list-tasks': () => page('Open tasks', '#/tasks'),
  'list-usage': () => page('Open tasks', '#/tasks'),
};

/** Returns undefined for an action of a later version. @param {Step} step */
export const targetOf = ({action, arguments: args = []}) => Object.hasOwn(targets, action) ? targets[action](...args) : undefined;

/** Returns a button if this page can take a step, and otherwise a link to another page that can. @param {Step} step @param {Changes} [changes] */
export function stepControl(step, changes = {}) {
  const [change, target] = [changes[step.action], targetOf(step)];
  if (change) return [' ', button(`${step.text}…`, () => change(...step.arguments ?? []))];
  return target?.href && target.href !== location.hash.split('?')[0] && [' ', link(target.href, step.text ?? target.title), '.'];
}
