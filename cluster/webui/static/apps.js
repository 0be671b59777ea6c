// The page of an app.

import {withoutEscapes} from './ansi.js';
import {create, destroy, edit, restart, scale, suspend, useVersion, wipe} from './appforms.js';
import {appList, groupOf, shortImage} from './applist.js';
import {changeList, hiddenValue, rotatedLabel} from './changes.js';
import {hostName, tasksNamed} from './cluster.js';
import {deploymentList, deploymentTable, rollBack} from './deployments.js';
import {ask} from './dialog.js';
import {domainAddress, domainTable} from './domains.js';
import {h} from './dom.js';
import {eventTable} from './events.js';
import {address} from './files.js';
import {ago, amounts, amountsText, measured, number, seconds, stateKind} from './format.js';
import {historySection} from './history.js';
import {instanceTable, memberTable, portLinks} from './instances.js';
import {appPath, failingTask, hasFailed, marathon, stateOf, taskName} from './marathonstate.js';
import {badge, breakable, button, facts, heading, link, logsOf, missing, notice, ofCluster, outputLinks} from './parts.js';
import {prose} from './prose.js';
import {instructions, reasonList} from './reasons.js';
import {ifAbsent, read, send} from './request.js';
import {promote, runTable} from './rollout.js';
import {isComputed} from './scaling.js';
import {mayChange} from './rights.js';
import {servicesOf} from './services.js';
import {compare, table} from './table.js';
import {readVolumes, volumePage, volumeTable} from './volumes.js';

/** @typedef {import('./marathonstate.js').App} App */
/**
 * @typedef {{versions: string[], definitions: any[], failed: string[], authors?: Record<string, string>,
 *   differences?: Record<string, import('./changes.js').Difference[]>}} History
 */

/** @param {App} app */
const labelsOf = ({labels = {}}) => breakable(Object.entries(labels).filter(([key]) => key !== rotatedLabel).map(([key, value]) => `${key}=${value}`).join(', '));

/** @param {{cmd?: string, args?: string[]}} app */
const commandOf = ({cmd, args = []}) => (cmd || args.length > 0) && h('code', null, cmd || JSON.stringify(args));

/** Returns the last lines that a failed instance wrote to stderr. @param {string} framework @param {any} failure */
async function lastErrors(framework, {slaveId, taskId}) {
  const path = `/frameworks/${framework}/executors/${taskId}/runs/latest/stderr`;
  const {offset: size} = await read(address(slaveId, 'read', {path, offset: -1}));
  const {data} = await read(address(slaveId, 'read', {path, offset: Math.max(0, size - 1000)}));
  return withoutEscapes(data).trimEnd().split('\n').slice(-3).join('\n');
}

/**
 * Describes the failures of an app. They are only highlighted while its current version doesn't work.
 * @param {App} app @param {string} framework @param {string} errors of the last failed instance @param {any} advice
 */
function failures(app, framework, errors, advice) {
  const last = app.lastTaskFailure;
  if (!last) return null;
  const count = tasksNamed(framework, taskName(app.id)).filter((task) => stateKind(task.state) === 'bad').length; // Only the master knows the former tasks.
  const current = [app.version, app.versionInfo?.lastConfigChangeAt];
  const old = app.tasks?.filter((task) => task.state === 'TASK_RUNNING' && !current.includes(task.version)).length ?? 0;
  const wasKilled = last.state === 'TASK_KILLED' && !hasFailed(app);
  const text = [h('strong', null, wasKilled ? 'An instance was killed ' : count > 1 ? `${number(count)} failures, the last one ` : 'Last failure '),
    ago(seconds(last.timestamp)), ` on ${hostName(last.host)}: `, h('bdi', null, prose(last.message || last.state)), ' ',
    outputLinks(framework, last.slaveId, last.taskId)];
  return !hasFailed(app) ? h('p', {class: 'empty'}, text) : notice(text, errors && ['\n', h('code', null, errors)],
    old > 0 && `\n${number(old)} ${old === 1 ? 'instance of the previous version is' : 'instances of the previous version are'} still running.`,
    advice && ['\n', advice]);
}

/** @param {App} app */
const start = ({id}) => ask({
  title: `Run ${id} again?`, button: 'Run', act: () => send('POST', '/v2/operations', {kind: 'start', apps: [id]}),
});

/** The dialogs for the next steps of an app. @param {App} app @param {string} unused @returns {import('./reasons.js').Changes} */
function changesOf(app, unused) {
  const deployment = marathon.deployments.find(({affectedApps}) => affectedApps.includes(app.id));
  return !mayChange(app.id) ? {} : {
    'start': () => start(app), 'scale': () => scale(app, unused), 'restart': () => restart(app, unused),
    'promote': deployment && (() => promote(deployment.id)), 'cancel': deployment && (() => rollBack(deployment)), 'roll-back': () => useVersion(app),
    'wipe': (_, task) => wipe(app, task),
  };
}

/** @param {App} app @param {History} history @param {() => void} changed */
const versionTable = (app, {versions, definitions, failed, authors, differences}, changed) => table({
  title: 'Versions', rows: versions.map((version, i) => ({version, i})), first: 10, changed, columns: [
    {title: 'Created', cell: ({version}) => h('span', {title: `Version ${version}`}, ago(seconds(version)))},
    ...authors ? [{title: 'Author', cell: (/** @type {{version: string}} */ {version}) => authors[version]}] : [],
    {title: 'Result', cell: ({version}) => failed.includes(version) ? badge('failed', 'bad') : version !== app.version || stateOf(app)[1] !== 'bad' && app.deployments.length === 0 ? badge('worked', 'good') : badge(...stateOf(app))},
    {title: 'Changes', cell({version, i}) {
      if (i === versions.length - 1) return 'created';
      const all = differences?.[version];
      return all && (all.length > 0 ? changeList(all) : 'restarted');
    }},
    {title: 'Action', cell: ({version, i}) => version === app.version ? 'current' : mayChange(app.id) && button('Roll back…', () => useVersion(app, definitions[i]))},
  ],
});

/**
 * Shows the names of secrets, and masked values.
 * @param {App} app @param {Record<string, string>|undefined} maskedEnv @param {() => void} changed
 */
function variableTable({env = {}, secrets}, maskedEnv, changed) {
  const shown = (/** @type {string} */ name) => typeof env[name] === 'string' ? h('code', null, maskedEnv?.[name] ?? hiddenValue) :
    ['secret ', link(ofCluster('#/secrets'), secrets?.[env[name].secret]?.source ?? env[name].secret)];
  return Object.keys(env).length > 0 && table({
    title: 'Variables', rows: Object.keys(env).sort(compare), first: 8, changed, empty: '', text: (name) => name,
    columns: [{title: 'Name', cell: (name) => h('code', {class: name.length <= 30 && 'name-whole'}, name)}, {title: 'Value', cell: shown}],
  });
}

/** The ports that are reserved for an app. Only HAProxy serves them. @param {App} app */
const servicePorts = ({container, portDefinitions}) => [...container?.portMappings ?? [], ...portDefinitions ?? []].map(({servicePort, port}) => servicePort ?? port).filter(Boolean).join(', ');

/** Marathon doesn't know other programs that configure HAProxy, such as marathon-lb. @param {App} app @param {number[]} [served] */
const servicePortText = (app, served) => served ? `${served.join(', ')} on HAProxy` :
  Object.keys(app.labels ?? {}).some((key) => /^HAPROXY_(\d+_)?GROUP$/.test(key)) && servicePorts(app) ? `${servicePorts(app)}, if HAProxy serves this app` : '';

/** @param {App} app */
const countsOf = (app) => [`${number(app.tasksRunning)} of ${number(app.instances)} running`,
  app.tasksUnhealthy > 0 ? [', ', h('span', {class: 'bad'}, `${number(app.tasksUnhealthy)} unhealthy`)] : app.tasksHealthy > 0 && `, ${number(app.tasksHealthy)} healthy`];

/**
 * Returns where clients reach an app: at its domains, by its names on the network troupe, or at the ports of its first instance.
 * @param {App} app @param {import('./domains.js').Domain[]} [domains] @param {string[]} [names]
 */
function addressOf({tasks = [], members, primary}, domains, names) {
  const first = tasks.find(({state, ports}) => state === 'TASK_RUNNING' && ports?.length);
  const internal = members && !primary ? tasks.map(({memberName}) => memberName).sort(compare).join(', ') : names?.[0];
  return domains?.map(domainAddress) ?? (internal ? [h('code', null, internal), h('small', null, ' for other apps')] :
    first && [portLinks(first), tasks.length > 1 && h('small', null, `and ${number(tasks.length - 1)} more`)]);
}

/** @param {string} id @returns {Page} */
export function oneApp(id) {
  let framework = servicesOf('marathon')[0]?.framework_id ?? '';
  const showHistory = historySection();
  /** Lists of apps have only some of its reasons. @type {import('./reasons.js').Diagnosis|undefined} */
  let diagnosis;
  /** @type {History} */
  let versions = {versions: [], definitions: [], failed: []};
  /** @type {import('./rollout.js').Rollout} */
  let rollout = {};
  /** @type {import('./rollout.js').Run[]} */
  let runs = [];
  /** @type {import('./volumes.js').Volume[]} */
  let volumes = [];
  let unused = ''; // describes the volumes with data of the app that it doesn't use
  let [failed, errors] = ['', '']; // the last failed instance
  /** @type {{address: string, names: string[], groups: string[]}|undefined} */
  let names; // on the network troupe
  /** @type {import('./domains.js').Domain[]|undefined} */
  let domains;
  /** @type {number[]|undefined} */
  let served;
  /** @type {Record<string, string>|undefined} */
  let maskedEnv;
  return {
    title: id, gradual: true,
    async read(changed) {
      const embeds = 'embed=state&embed=diagnosis&embed=rollout&embed=domains&embed=names&embed=unusedVolumes&embed=maskedEnv';
      const [shown, info, history] = await Promise.all([
        read(`${appPath(id)}?${embeds}`), framework ? null : read('/v2/info'), read(`${appPath(id)}/versions?embed=definitions`),
      ]).catch(ifAbsent([]));
      if (!shown) return; // The page says that the app doesn't exist.
      const {names: found, domains: published, servedPorts, unusedVolumes = [], ...app} = shown.app;
      maskedEnv = shown.maskedEnv;
      marathon.apps.set(id, app);
      diagnosis = app.diagnosis;
      framework ||= info?.frameworkId;
      versions = history;
      unused = unusedVolumes.map((/** @type {string} */ text) => `Warning: ${text}.`).join(' ');
      rollout = app.rollout ?? {};
      [names, domains, served] = [found, published, servedPorts];
      changed();
      ({runs} = await read(`/v2/runs?${new URLSearchParams({appId: id})}`).catch(ifAbsent({runs: []}))); // The original Marathon has none.
      volumes = await readVolumes(app); // The agents measure them.
      const last = app.lastTaskFailure;
      if (hasFailed(app) && last.taskId !== failed && servicesOf('marathon').length > 0) { // Only the master's pages can read files.
        errors = await lastErrors(framework, last).catch(() => '');
        failed = last.taskId;
      }
    },
    show(changed) {
      const app = marathon.apps.get(id);
      if (!app) return missing('app', id, undefined, h('p', null, link('#/apps', 'View all apps')));
      const image = app.container?.docker?.image;
      const ofMembers = volumes.filter(({id, name, member}) => id === name && member !== undefined && member < (app.members ?? 0));
      const [reasons, changes] = [diagnosis?.reasons ?? [], changesOf(app, unused)];
      const failure = reasons.find(({code, taskId}) => code === 'failed' && taskId === app.lastTaskFailure?.taskId); // It has its own notice.
      return [
        heading(['App ', id], badge(...stateOf(app)),
          framework && h('a', {class: 'button', href: logsOf(framework, taskName(id), failingTask(app))}, 'Logs'),
          mayChange(id) && [!app.everyAgent && !(app.members && app.instances > 0) && button('Scale…', () => scale(app, unused)), button('Restart…', () => restart(app, unused)), button('Edit…', () => edit(app)),
            (app.autoscale?.idleSeconds ? app.state !== 'suspended' : app.instances > 0 && !isComputed(app)) && button('Stop…', () => suspend(app)), button('Delete…', () => destroy(app), true)]),
        h('div', {class: 'lead'}, facts([
          [app.members ? 'Members' : 'Instances', countsOf(app)],
          ['Address', addressOf(app, domains, names?.names)],
          ['Last change', [ago(seconds(app.version)), versions.authors?.[app.version] && [' by ', h('bdi', null, versions.authors[app.version])]]],
        ])),
        h('div', null, failures(app, framework, errors, failure && instructions(failure, changes)),
          reasonList(reasons.filter((reason) => reason !== failure), diagnosis?.summary, changes)),
        h('div', null, app.deployments.length > 0 && deploymentTable(marathon.deployments.filter((deployment) => deployment.affectedApps.includes(id)), changed)),
        app.members ? memberTable(app, framework, ofMembers, changed) : instanceTable(app, framework, changed),
        h('div', null, volumes.length > ofMembers.length && volumeTable('Volumes', volumes.filter((volume) => !ofMembers.includes(volume)), changed)),
        showHistory({app: id}, logsOf(framework, taskName(id)), changed),
        h('section', {'aria-label': 'Configuration'}, h('h2', null, 'Configuration'), facts([
          ['Image', image && h('span', {title: image}, shortImage(image))],
          ['Resources per instance', amountsText({...amounts(), ...Object.fromEntries(measured.map(({name}) => [name, app[name] ?? 0]))})],
          ['Health checks', app.healthChecks?.map((check) => `${check.protocol} ${check.path ?? check.command?.value ?? ''}`).join(', ')],
          ['Names', names && `${names.names.join(', ')}${names.address && ` (${names.address})`}`], ['Network groups', names?.groups.join(', ')],
          ['Service port', servicePortText(app, served)],
          ['Secret changed', app.labels?.[rotatedLabel] && ago(seconds(app.labels[rotatedLabel]))],
          ['Labels', labelsOf(app)],
          ['Release', app.release && h('code', null, app.release.cmd ?? app.release.args?.join(' ') ?? 'its own command')],
          ['Command', commandOf(app)],
        ])),
        h('div', null, domains && domainTable(domains, id)),
        h('div', {class: 'columns'}, eventTable({framework, name: taskName(id), ...versions, runs, abort: rollout.abort}, changed),
          variableTable(app, maskedEnv, changed)),
        runTable(runs, framework, changed),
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
    case 'volumes': return volumePage(id === '/' ? '' : id);
  }
}
