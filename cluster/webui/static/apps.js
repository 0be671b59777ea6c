// The list of apps and groups, and the page of an app with its instances.

import {changeList, differences} from './changes.js';
import {cluster} from './cluster.js';
import {create, destroy, destroyGroup, edit, killInstance, restart, scale, scaleGroup, suspend, useVersion} from './appforms.js';
import {deploymentList, deploymentTable} from './deployments.js';
import {domainTable} from './domains.js';
import {h} from './dom.js';
import {address} from './files.js';
import {ago, amounts, amountsText, bytes, measured, megabytes, number, seconds, stateKind, stateName} from './format.js';
import {appPath, hasFailed, isCurrent, marathon, stateOf, wasKilled} from './marathonstate.js';
import {badge, breakable, button, facts, heading, link, logsOf, missing, notice, outputLinks, related, resourceColumns, stateBadge, terminalLink} from './parts.js';
import {idOf, readQueue, waiting} from './queue.js';
import {at, read} from './request.js';
import {gates, marks, runTable} from './rollout.js';
import {isComputed, scalingLabel, scalingNotes} from './scaling.js';
import {mayAnywhere, mayChange, mayEnter, mayIn} from './rights.js';
import {servicesOf} from './services.js';
import {table} from './table.js';
import {lastHour, memory, readMemory} from './usage.js';
import {readVolumes, volumeList, volumeTable} from './volumes.js';

/** @typedef {import('./marathonstate.js').App} App */
/** @typedef {import('./shell.js').Page} Page */

/** @param {string} first @param {string} id */
const to = (first, id) => `#/${first}${id.split('/').map(encodeURIComponent).join('/')}`;

/** An ID whose parts are links to the groups. @param {string} id */
const appLink = (id) => {
  const parts = id.split('/').slice(1);
  return parts.map((part, i) => ['/', i > 0 && h('wbr'), i === parts.length - 1 ? link(to('apps', id), part) : h('a', {class: 'quiet', href: to('group', `/${parts.slice(0, i + 1).join('/')}`)}, part)]);
};

/** Returns the state of an app in a list, with the reason if it doesn't work. @param {App} app */
export const appState = (app) => [badge(...stateOf(app)), stateOf(app)[1] === 'bad' && hasFailed(app) && h('small', {class: 'hits wide'}, app.lastTaskFailure.message)];

/** @param {App} app */
const labelsOf = ({labels = {}}) => breakable(Object.entries(labels).map(([key, value]) => `${key}=${value}`).join(', '));

/** Returns the name of an app's tasks. @param {string} id */
const taskName = (id) => id.split('/').filter(Boolean).reverse().join('.');

const noApps = () => mayAnywhere('deployer') ? 'No apps yet. Use “New app” to create one.' : 'No apps in your groups.';

/** @param {string} title @param {App[]} rows @param {() => void} changed */
const appTable = (title, rows, changed) => table({
  title, rows, changed, empty: noApps(), text: (app) => `${app.id} ${stateOf(app)[0]} ${Object.entries(app.labels ?? {}).flat().join(' ')}`,
  columns: [
    {title: 'App', cell: (app) => [appLink(app.id), scalingLabel(app)], by: (app) => app.id},
    {title: 'State', cell: appState, by: (app) => stateOf(app)[0]},
    {title: 'Running', number: true, cell: (app) => `${number(app.tasksRunning)} of ${number(app.instances)}`, by: (app) => app.tasksRunning},
    {title: 'Health', wide: true, cell: (app) => app.healthChecks?.length ? `${number(app.tasksHealthy)} healthy${app.tasksUnhealthy ? `, ${number(app.tasksUnhealthy)} unhealthy` : ''}` : '–'},
    ...resourceColumns((/** @type {App} */ app) => ({...amounts(), cpus: app.cpus * app.instances})).filter(({title}) => title === 'CPUs').map((column) => ({...column, wide: true})),
    {title: 'Memory', number: true, cell: (app) => [memory.has(taskName(app.id)) && h('span', {class: 'wide'}, `${bytes(memory.get(taskName(app.id)) ?? 0)} of `), megabytes(app.mem * app.instances)], by: (app) => app.mem * app.instances},
    {title: 'Labels', wide: true, cell: labelsOf},
  ],
});

/** In the format of /v2/pods/::status. @type {any[]} */
let pods = [];

/** @param {any[]} rows @param {() => void} changed */
const podTable = (rows, changed) => table({
  title: 'Pods', rows, changed, empty: '', text: (pod) => `${pod.id} ${pod.status}`,
  columns: [
    {title: 'Pod', cell: (pod) => [pod.id, scalingLabel(pod.spec)], by: (pod) => pod.id},
    {title: 'State', cell: (pod) => badge(stateName(pod.status), pod.status === 'STABLE' ? 'good' : 'warn'), by: (pod) => pod.status},
    {title: 'Instances', number: true, cell: (pod) => `${number(pod.instances?.length ?? 0)} of ${number(pod.spec.scaling?.instances ?? 1)}`},
    {title: 'Containers', wide: true, cell: (pod) => pod.spec.containers.map((/** @type {any} */ container) => container.name).join(', ')},
    {title: 'Since', wide: true, cell: (pod) => ago(seconds(pod.statusSince)), by: (pod) => pod.statusSince},
  ],
});

/** The other Marathon instances of the cluster. @returns {[string, string][]} */
const otherMarathons = () => servicesOf('marathon').slice(1).map(({name, path}) => [at(path), `Apps of ${name}`]);

/** @returns {Page} */
export const appList = () => ({
  title: 'Apps',
  async read() {
    [pods] = await Promise.all([read('/v2/pods/::status'), readMemory(servicesOf('marathon')[0]?.framework_id)]);
  },
  show: (changed) => [heading('Apps', undefined, related(['#/deployments', 'Deployments'], ['#/volumes', 'Volumes'], ...otherMarathons())), appTable('All apps', [...marathon.apps.values()], changed), pods.length > 0 && podTable(pods, changed)],
});

/** @param {string} id @returns {Page} */
export const groupOf = (id) => ({
  title: id,
  show: (changed) => [
    heading(['Group ', id], undefined, mayIn('deployer', id) && [button('Scale…', () => scaleGroup(id)), button('Destroy…', () => destroyGroup(id), true)]),
    appTable('Apps in the group', [...marathon.apps.values()].filter((app) => app.id.startsWith(`${id}/`)), changed),
  ],
});

/** Returns the last lines that a failed instance wrote to stderr. @param {string} framework @param {any} failure */
async function lastErrors(framework, {slaveId, taskId}) {
  const path = `/frameworks/${framework}/executors/${taskId}/runs/latest/stderr`;
  const {offset: size} = await read(address(slaveId, 'read', {path, offset: -1}));
  const {data} = await read(address(slaveId, 'read', {path, offset: Math.max(0, size - 1000)}));
  return data.trimEnd().split('\n').slice(-3).join('\n');
}

/**
 * Describes the failures of an app. They are only highlighted while its current version doesn't work.
 * @param {App} app @param {string} framework @param {string} errors of the last failed instance
 */
function failures(app, framework, errors) {
  const last = app.lastTaskFailure;
  if (!last) return null;
  const name = taskName(app.id);
  let count = 0; // Only the master knows the former tasks.
  for (const task of cluster.tasks.values()) if (task.name === name && task.framework === framework && stateKind(task.state) === 'bad') count++;
  const old = app.tasks?.filter((task) => task.state === 'TASK_RUNNING' && !isCurrent(app, task)).length ?? 0;
  const text = [h('strong', null, wasKilled(app) ? 'An instance was killed ' : count > 1 ? `${number(count)} failures, the last one ` : 'Last failure '), ago(seconds(last.timestamp)), ` on ${last.host}: ${last.message || last.state} `, outputLinks(framework, last.slaveId, last.taskId)];
  return stateOf(app)[1] === 'good' || !hasFailed(app) ? h('p', {class: 'empty'}, text) : notice(text, errors && ['\n', h('code', null, errors)],
    old > 0 && `\n${number(old)} ${old === 1 ? 'instance of the previous version is' : 'instances of the previous version are'} still running.`);
}

/** @param {App} app @param {{versions: string[], definitions: any[], failed: string[], authors?: Record<string, string>}} history @param {() => void} changed */
const versionTable = (app, {versions, definitions, failed, authors}, changed) => table({
  title: 'Versions', rows: versions.map((version, i) => ({version, i})), changed, empty: 'Loading…', columns: [
    {title: 'Created', cell: ({version}) => h('span', {title: `Version ${version}`}, ago(seconds(version)))},
    ...authors ? [{title: 'Author', cell: (/** @type {{version: string}} */ {version}) => authors[version] ?? '–'}] : [],
    {title: 'Result', cell: ({version}) => failed.includes(version) ? badge('unfinished', 'bad') : version !== app.version || stateOf(app)[1] !== 'bad' && app.deployments.length === 0 ? badge('worked', 'good') : badge(...stateOf(app))},
    {title: 'Changes', cell({i}) {
      if (i === versions.length - 1) return 'created';
      const all = differences(definitions[i + 1], definitions[i]);
      return all.length > 0 ? changeList(all) : 'restarted';
    }},
    {title: 'Action', cell: ({version, i}) => version === app.version ? 'current' : mayChange(app.id) && button('Roll back…', () => useVersion(app, definitions[i]))},
  ],
});

/** @param {App} app @param {string} framework */
function instances(app, framework) {
  /** @param {any} task */
  const health = (task) => !app.healthChecks?.length ? '–' : !task.healthCheckResults?.length ? badge('unknown', 'over') :
    task.healthCheckResults.every((/** @type {any} */ result) => result.alive) ? badge('healthy', 'good') :
      [badge('unhealthy', 'bad'), ' ', task.healthCheckResults.map((/** @type {any} */ result) => result.lastFailureCause).filter(Boolean).join('; ')];
  return table({
    title: 'Instances', rows: app.tasks ?? [], changed: () => {}, empty: !app.tasks ? 'Loading…' : app.instances === 0 && !isComputed(app) ? 'The app is suspended. Use “Scale…” to start it again.' : 'No running instances.',
    columns: [
      {title: 'Host', cell: (task) => !task.ports?.length ? task.host : task.ports.map((/** @type {number} */ port) => h('span', {class: 'whole'}, h('a', {href: `http://${task.host}:${port}/`}, `${task.host}:${port}`), ' '))},
      {title: 'State', cell: (task) => [stateBadge(task.state), marks(task)]},
      {title: 'Health', cell: health},
      {title: 'Started', wide: true, cell: (task) => ago(seconds(task.startedAt ?? task.stagedAt))},
      {title: 'Task', wide: true, cell: (task) => h('code', null, task.id)},
      {title: 'Output', cell: (task) => outputLinks(framework, task.slaveId, task.id)},
      ...servicesOf('marathon').length > 0 ? [{title: 'Terminal', wide: true, cell: (/** @type {any} */ task) => task.state === 'TASK_RUNNING' && mayEnter(app.id, !!(/** @type {any} */ (app).confined)) && terminalLink(framework, task.id)}] : [],
      {title: 'Change', wide: true, cell: (task) => mayChange(app.id) && button('Kill…', () => killInstance(app, task), true)},
    ],
  });
}

/** The ports of an app on the load balancer. @param {App} app */
const servicePorts = ({container, portDefinitions}) => [...container?.portMappings ?? [], ...portDefinitions ?? []].map(({servicePort, port}) => servicePort ?? port).filter(Boolean).join(', ');

/** @param {string} id @returns {Page} */
export function oneApp(id) {
  let framework = servicesOf('marathon')[0]?.framework_id ?? '';
  const used = lastHour(() => framework, taskName(id));
  /** @type {any} */
  let queued;
  /** @type {import('./scaling.js').ScalingNote[]} */
  let notes = [];
  /** @type {{versions: string[], definitions: any[], failed: string[]}} */
  let versions = {versions: [], definitions: [], failed: []};
  /** @type {import('./rollout.js').Rollout} */
  let rollout = {};
  /** @type {import('./rollout.js').Run[]} */
  let runs = [];
  /** @type {import('./volumes.js').Volume[]} */
  let volumes = [];
  let [failed, errors] = ['', '']; // the last failed instance
  /** @type {{address: string, names: string[], groups: string[]}|undefined} */
  let names; // on the network troupe
  return {
    title: id,
    async read() {
      const [{app: {names: found, ...app}}, queue, info, history] = await Promise.all([read(`${appPath(id)}?embed=scaling&embed=rollout&embed=domains&embed=names`), readQueue(), framework ? null : read('/v2/info'), read(`${appPath(id)}/versions?embed=definitions`)]);
      marathon.apps.set(id, app);
      notes = app.scaling ?? [];
      queued = queue.find((item) => idOf(item) === id);
      framework ||= info?.frameworkId;
      versions = history;
      volumes = await readVolumes(app);
      rollout = app.rollout ?? {};
      ({runs} = await read(`/v2/runs?${new URLSearchParams({appId: id})}`).catch(() => ({runs: []}))); // Earlier versions of Marathon have none.
      names = found;
      const last = app.lastTaskFailure;
      if (hasFailed(app) && last.taskId !== failed && servicesOf('marathon').length > 0) { // Only the master's pages can read files.
        errors = await lastErrors(framework, last).catch(() => '');
        failed = last.taskId;
      }
      await used.read();
    },
    show(changed) {
      const app = marathon.apps.get(id);
      if (!app) return missing('app', id, 'It was deleted or never existed.', h('p', null, link('#/', 'View all apps')));
      return [
        heading(['App ', id], badge(...stateOf(app)), framework && h('a', {class: 'button', href: logsOf(framework, taskName(id))}, 'Logs'), !app.everyAgent && mayChange(id) && [button('Scale…', () => scale(app)), button('Restart…', () => restart(app)), button('Edit…', () => edit(app)),
          app.instances > 0 && !isComputed(app) && button('Suspend…', () => suspend(app)), button('Destroy…', () => destroy(app), true)]),
        failures(app, framework, errors),
        gates(rollout),
        queued && waiting(queued),
        scalingNotes(notes),
        used.show(),
        app.domains && domainTable(app.domains),
        instances(app, framework),
        volumes.length > 0 && volumeTable('Volumes', volumes, changed),
        app.deployments.length > 0 && deploymentTable(marathon.deployments.filter((deployment) => deployment.affectedApps.includes(id)), changed),
        runTable(runs, framework, changed),
        facts([
          ['Command', app.cmd && h('code', null, app.cmd)], ['Image', app.container?.docker?.image], ['Resources per instance', amountsText({...amounts(), ...Object.fromEntries(measured.map(({name}) => [name, app[name] ?? 0]))})],
          ['Names', names && `${names.names.join(', ')}${names.address && ` (${names.address})`}`], ['Network groups', names?.groups.join(', ')],
          ['Service port', servicePorts(app) && `${servicePorts(app)} on the load balancer`],
          ['Release', app.release && h('code', null, app.release.cmd ?? app.release.args?.join(' ') ?? 'its own command')],
          ['Labels', labelsOf(app)],
          ['Health checks', app.healthChecks?.map((check) => `${check.protocol} ${check.path ?? check.command?.value ?? ''}`).join(', ')],
        ]),
        versionTable(app, versions, changed),
      ];
    },
  };
}

/** Returns the page of apps for an address, if there is one. Addresses of Marathon's original web UI lead to the corresponding pages. @param {string[]} path @returns {Page|undefined} */
export function appPages([first, ...rest]) {
  const id = `/${rest.flatMap((part) => part.split('/')).filter(Boolean).join('/')}`;
  switch (first ?? '') {
    case '': return appList();
    case 'new': create(); return appList();
    case 'apps': return rest.length > 0 ? oneApp(id) : appList();
    case 'group': return groupOf(id);
    case 'deployments': return deploymentList;
    case 'volumes': return volumeList;
  }
}
