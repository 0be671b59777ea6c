// The master's pages.

import {accessPage} from './access.js';
import {agentList, oneAgent} from './agents.js';
import {alertsPage} from './alerts.js';
import {create as createApp} from './appforms.js';
import {appPages} from './apps.js';
import {batchList, oneBatchJob} from './batch.js';
import {chronos} from './chronosstate.js';
import {cluster, follow, taskKey} from './cluster.js';
import {byID, h} from './dom.js';
import {frameworkList, oneFramework} from './frameworks.js';
import {imageList} from './images.js';
import {create as createJob} from './jobforms.js';
import {jobPages} from './jobs.js';
import {launch, tidy} from './launch.js';
import {otherMasters, watchLeader} from './leader.js';
import {marathon, watch} from './marathonstate.js';
import {overview} from './overview.js';
import {logsOfGroup, logsOfTasks} from './logs.js';
import {maintenance} from './maintenance.js';
import {flagList, masterList, masterLog, readFlags} from './master.js';
import {offerList} from './offers.js';
import {heading, link, notFound, notice} from './parts.js';
import {awaitRights, may, mayAnywhere, operates, readRights} from './rights.js';
import {roleList} from './roles.js';
import {secretList} from './secrets.js';
import {browse} from './sandbox.js';
import {search, searchBox} from './search.js';
import {logOut, readServices, readUser, servicesOf} from './services.js';
import {place, run} from './shell.js';
import {lastOutput, oneTask, ownerLink, taskLink, taskList} from './tasks.js';
import {troubleList} from './troubles.js';

const appsEntry = ['apps', 'Apps', 'group', 'deployments'];
const apps = [...appsEntry, 'volumes']; // the pages that need Marathon
const jobs = ['jobs', 'Jobs', 'calendar', 'graph'];

/** The name of the user who is logged in. */
const user = byID('user');

/** @returns {import('./menu.js').Menu} */
const menu = () => ({
  entries: [
    ['', 'Overview', 'home', 'problems'],
    appsEntry,
    jobs,
    ...servicesOf('troupe-batch').length > 0 || isIn(['batch']) ? [['batch', 'Batch']] : [],
    ['volumes', 'Volumes'],
    ['images', 'Images'],
    ['agents', 'Hosts', 'hosts', 'slaves'],
  ],
  more: [
    ['Security', [['secrets', 'Secrets'], ...user.hidden ? [] : [['access', 'Access']]]],
    ['Scheduling', [['tasks', 'Tasks', 'logs'], ['frameworks', 'Frameworks'], ['roles', 'Roles'], ...operates() ? [['offers', 'Offers']] : []]],
    ['Cluster', [['alerts', 'Alerts'], ...operates() ? [['maintenance', 'Maintenance'], ['masters', 'Masters'], ['flags', 'Flags'], ['log', 'Log']] : []]],
  ],
});

/** Returns the service that the current page needs, if the master doesn't know it. */
const absent = () => isIn(apps) && servicesOf('marathon').length === 0 ? 'Marathon' : isIn(jobs) && servicesOf('chronos').length === 0 ? 'Chronos' : '';

/** Whether the page that is shown waits for its service. */
let awaitsService = false;

/** @param {string} service @returns {Page} */
function withoutService(service) {
  awaitsService = true;
  return {
    title: `${service} is not connected`, early: true, gradual: true,
    read: () => readServices(servicesChanged),
    leave() { awaitsService = false; },
    show: () => [heading(`${service} is not connected`), notice(`Running tasks continue. This page opens as soon as ${service} connects to the master.`),
      h('p', null, 'The ', link('#/', 'overview'), ' shows why it is missing. If it is running, check that the master’s ', h('code', null, '--service_principals'), ' contains its principal.')],
  };
}

/** Whether the current page belongs to this entry of the menu. @param {string[]} entry */
const isIn = (entry) => entry.includes(place().parts[0]);

/**
 * Returns the page for an address. Addresses of Mesos' web UI lead to the corresponding pages.
 * @param {string[]} path @param {URLSearchParams} query
 * @returns {Page}
 */
function find(path, query) {
  const [first, id, ...rest] = ['hosts', 'slaves'].includes(path[0]) ? ['agents', ...path.slice(1)] : path;
  switch (first ?? '') {
    case '': case 'home': return [...query.keys()].some((name) => /^(\w+-tasks|failed-in)/.test(name)) ? taskList : overview; // Old links select the tables of tasks, which the overview used to show.
    case 'problems': return troubleList;
    case 'search': return search(query.get('for') ?? '');
    case 'batch': return id ? oneBatchJob(id) : batchList();
    case 'offers': return offerList;
    case 'access': return accessPage();
    case 'alerts': return alertsPage;
    case 'images': return imageList();
    case 'roles': return roleList;
    case 'secrets': return secretList;
    case 'maintenance': return maintenance;
    case 'flags': return flagList;
    case 'log': return masterLog();
    case 'masters': return masterList;
    case 'tasks': return rest.length > 0 ? oneTask(id, rest[0]) : taskList;
    case 'output': return lastOutput(id, rest[0]);
    case 'logs': return id === 'group' ? logsOfGroup(rest[0] ?? '/') : logsOfTasks(id, rest[0] ?? '');
    case 'frameworks': return id ? oneFramework(id) : frameworkList;
    case 'agents': return id ? ofAgent(id, rest, query) : agentList;
  }
  if (absent()) return withoutService(absent());
  if (isIn(apps)) return appPages(path) ?? notFound('View the overview');
  if (isIn(jobs)) return jobPages(path, query) ?? notFound('View the overview');
  return notFound('View the overview');
}

/** @param {string} id @param {string[]} path @param {URLSearchParams} query @returns {Page} */
function ofAgent(id, [what, framework, , executor, last], query) {
  if (what === 'browse') return browse(id, query.get('path') ?? '/', query.get('file'));
  if (what !== 'frameworks' || !framework) return oneAgent(id);
  if (last === 'browse') {
    return browse(id, `/frameworks/${framework}/executors/${executor}/runs/latest`, query.get('file'), () => {
      const task = cluster.tasks.get(taskKey(framework, executor));
      return task ? ownerLink(task) ?? taskLink(task) : executor;
    });
  }
  // A command executor has the same ID as its task; others can have several tasks.
  return executor && cluster.tasks.has(taskKey(framework, executor)) ? oneTask(framework, executor) : oneFramework(framework);
}

/** The title contains the name of the cluster, if it has one, to distinguish several clusters. */
const brand = byID('brand');
readFlags().then(({cluster: name}) => {
  if (name) brand.textContent = name;
}, () => {}); // Not all users may view the flags.

/** The main button creates what the current page lists. */
const button = byID('launch');
function showButton() {
  const [text, create] = /** @type {[string, () => void]} */ (isIn(apps) ? ['New app', createApp] : isIn(jobs) ? ['New job', createJob] : ['Run a command', launch]);
  button.textContent = text;
  button.onclick = create;
  button.hidden = create === launch ? !may('REGISTER_FRAMEWORK', 'RUN_TASK') : !mayAnywhere('deployer') || !!absent();
}

if (isIn(apps) || isIn(jobs) || isIn(['search', '', 'home'])) await readServices(() => {}); // These pages send requests to them.
awaitRights();
const changed = run({name: () => brand.textContent ?? '', menu, find, help: () => !cluster.isDenied && otherMasters(), source: () => absent() ? cluster : isIn(apps) ? marathon : isIn(jobs) ? chronos : cluster});
searchBox();
showButton();
const updateRights = () => readRights(() => {
  showButton();
  changed();
});
updateRights();
setInterval(() => document.hidden || updateRights(), 10_000);
follow(changed);
watchLeader();
setInterval(tidy, 5000);

/** Follows Marathon only while its pages are visible, because browsers limit the number of connections. */
const watchApps = () => watch(isIn(apps) && servicesOf('marathon').length > 0 && !document.hidden, changed);
watchApps();
addEventListener('visibilitychange', watchApps);
addEventListener('hashchange', () => {
  showButton();
  watchApps();
});
function servicesChanged() {
  if (awaitsService && !absent()) dispatchEvent(new HashChangeEvent('hashchange')); // opens the page again
  watchApps();
  changed();
}
const updateServices = () => document.hidden || readServices(servicesChanged);
updateServices();
setInterval(updateServices, 10_000);

const leave = byID('logout');
leave.onclick = logOut;
readUser().then((name) => {
  user.hidden = leave.hidden = !name;
  user.textContent = name;
  user.title = leave.title = `You are logged in as ${name}.`;
  changed();
});
