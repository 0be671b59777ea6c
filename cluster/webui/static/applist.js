// The lists of apps and pods, and the page of a group.

import {destroyGroup, scaleGroup, startGroup} from './appforms.js';
import {h} from './dom.js';
import {domainsOf} from './domains.js';
import {ago, bytes, megabytes, number, seconds, stateName} from './format.js';
import {historySection} from './history.js';
import {appStates, hasFailed, marathon, stateOf, taskName} from './marathonstate.js';
import {apart, badge, breakable, button, groupLogsLink, heading, link, missing, related} from './parts.js';
import {groupJobs, noProject, readProject, revisionNotice, revisionTable} from './project.js';
import {at, escaped, ifAbsent, read} from './request.js';
import {mayAnywhere, mayIn} from './rights.js';
import {scalingLabel} from './scaling.js';
import {servicesOf} from './services.js';
import {place, remember} from './shell.js';
import {compare, table} from './table.js';
import {readTroubles, troubles} from './troubles.js';
import {memory, readMemory} from './usage.js';

/** @typedef {import('./marathonstate.js').App} App */

/** @param {string} first @param {string} id */
const to = (first, id) => `#/${first}${escaped(id)}`;

/** An ID whose parts are links to the groups. @param {string} id */
function appLink(id) {
  const parts = id.split('/').slice(1);
  return h('span', {class: id.length <= 40 && 'name-whole'}, parts.map((part, i) => ['/', i > 0 && h('wbr'),
    i === parts.length - 1 ? link(to('apps', id), part) : h('a', {class: 'quiet', href: to('group', `/${parts.slice(0, i + 1).join('/')}`)}, part)]));
}

/** Returns the state of an app in a list, with the reason if it doesn't work. @param {App} app */
export const appState = (app) => [badge(...stateOf(app)), hasFailed(app) && h('small', {class: 'hits'}, app.lastTaskFailure.message)];

/** The states of apps, with the worst first. */
const states = Object.keys(appStates);

/** The section of apps that don't work. The others are in the sections of their groups. */
const failing = 'Not working';

/** @param {App} app */
const sectionOf = (app) => stateOf(app)[1] === 'bad' || app.instances > 0 && app.tasksRunning === 0 ? failing : app.id.replace(/\/[^/]*$/, '') || '/';

/** @param {string} section */
const sectionTitle = (section) => section === failing ? section : section === '/' ? 'Without a group' : ['Group ', link(to('group', section), section)];

/** Sorts apps by section and ID, with web-2 before web-10. @param {App[]} apps */
const inOrder = (apps) => apps.map((app) => ({app, section: sectionOf(app), bad: Number(stateOf(app)[1] === 'bad')}))
  .sort((a, b) => b.bad - a.bad || Number(b.section === failing) - Number(a.section === failing) || compare(a.section, b.section) || compare(a.app.id, b.app.id)).map(({app}) => app);

/** Returns the number of apps in each state, as buttons that select it. @param {App[]} apps @param {string|null} selected @param {() => void} changed */
function stateFilter(apps, selected, changed) {
  const byState = Map.groupBy(apps, (app) => stateOf(app)[0]);
  const chip = (/** @type {string} */ state, /** @type {any} */ text) => h('button', {
    type: 'button', 'data-key': state, 'aria-pressed': String(state === (selected ?? '')), onclick() { remember('state', state === selected ? '' : state); changed(); },
  }, text);
  return h('div', {class: 'chips', role: 'group', 'aria-label': 'Filter by state'}, chip('', 'All'), states.filter((state) => byState.has(state) || state === selected).map((state) => {
    const found = byState.get(state) ?? [];
    return chip(state, badge(`${number(found.length)} ${state}`, appStates[state]));
  }));
}

/** @param {App} app @returns {string} */
const imageOf = (app) => app.container?.docker?.image ?? '';

/** Shortens the digest in the name of an image. @param {string} image */
export const shortImage = (image) => breakable(image.replace(/(@sha256:\w{12})\w+/, '$1…'));

const noApps = () => mayAnywhere('deployer') ? 'No apps yet. Use “New app” to create one.' : 'No apps in your groups.';

/** @param {string} title @param {App[]} apps @param {() => void} changed */
function appTable(title, apps, changed) {
  const state = place().query.get('state');
  return table({
    title, rows: inOrder(apps.filter((app) => !state || stateOf(app)[0] === state)), changed, section: sectionOf, sectionTitle,
    above: (apps.length > 0 || !!state) && stateFilter(apps, state, changed), empty: state ? 'No apps in this state.' : noApps(),
    text: (app) => `${app.id} ${stateOf(app)[0]} ${imageOf(app)} ${Object.entries(app.labels ?? {}).flat().join(' ')}`,
    columns: [
      {title: 'App', cell: (app) => [appLink(app.id), scalingLabel(app)], by: (app) => app.id},
      {title: 'State', cell: appState, by: (app) => states.indexOf(stateOf(app)[0])},
      {title: 'Running', number: true, by: (app) => app.tasksRunning,
        cell: (app) => [`${number(app.tasksRunning)} of ${number(app.instances)}`, app.tasksUnhealthy > 0 && h('small', {class: 'hits'}, `${number(app.tasksUnhealthy)} unhealthy`)]},
      {title: 'Image', cell: (app) => shortImage(imageOf(app)), by: imageOf},
      {title: 'Domain', cell: (app) => domainsOf(app).map((name) => h('div', null, name)), by: (app) => domainsOf(app)[0]},
      {title: 'CPUs', number: true, cell: (app) => number(app.cpus * app.instances), by: (app) => app.cpus * app.instances},
      {title: 'Requested memory', number: true, by: (app) => app.mem * app.instances,
        cell: (app) => [megabytes(app.mem * app.instances), memory.has(taskName(app.id)) && h('small', {class: 'hits'}, `${bytes(memory.get(taskName(app.id)) ?? 0)} used`)]},
    ],
  });
}

/** In the format of /v2/pods/::status. @type {any[]} */
let pods = [];

/** @param {any[]} rows @param {() => void} changed */
const podTable = (rows, changed) => table({
  title: 'Pods', rows, changed, empty: '', text: (pod) => `${pod.id} ${pod.status}`,
  columns: [
    {title: 'Pod', cell: (pod) => [pod.id, scalingLabel(pod.spec)], by: (pod) => pod.id},
    {title: 'State', cell: (pod) => badge(stateName(pod.status), pod.status === 'STABLE' ? 'good' : 'warn'), by: (pod) => pod.status},
    {title: 'Instances', number: true, cell: (pod) => `${number(pod.instances?.length ?? 0)} of ${number(pod.spec.scaling?.instances ?? 1)}`},
    {title: 'Containers', cell: (pod) => pod.spec.containers.map((/** @type {any} */ container) => container.name).join(', ')},
    {title: 'Since', cell: (pod) => ago(seconds(pod.statusSince)), by: (pod) => pod.statusSince},
  ],
});

/** The other Marathon instances of the cluster. @returns {[string, string][]} */
const otherMarathons = () => servicesOf('marathon').slice(1).map(({name, path}) => [at(path), `Apps of ${name}`]);

/** @returns {Page} */
export const appList = () => ({
  title: 'Apps',
  async read() {
    [pods] = await Promise.all([read('/v2/pods/::status'), readMemory(servicesOf('marathon')[0]?.framework_id), !apart && readTroubles()]);
  },
  show: (changed) => [heading('Apps', undefined, related(['#/deployments', 'Deployments'], ...otherMarathons())),
    troubles(({kind}) => /^(domain|certificate)_/.test(kind)), // The state of an app describes only its instances.
    appTable('All apps', [...marathon.apps.values()], changed), pods.length > 0 && podTable(pods, changed)],
});

/** @param {string} id @returns {Page} */
export function groupOf(id) {
  let project = noProject;
  let exists = false;
  const showHistory = historySection();
  return {
    title: id,
    async read() {
      const inMarathon = read(`/v2/groups${escaped(id)}?embed=group.groups`).then(() => true, ifAbsent(false));
      [project, exists] = await Promise.all([readProject(id), inMarathon]);
    },
    show: (changed) => !exists && project.revisions.length === 0 && !groupJobs(id, changed) ? missing('group', id) : [
      heading(['Group ', id], undefined, groupLogsLink(id), mayIn('deployer', id) && [button('Start…', () => startGroup(id)), button('Scale…', () => scaleGroup(id)), button('Delete…', () => destroyGroup(id), true)]),
      h('div', null, revisionNotice(project)),
      appTable('Apps in the group', [...marathon.apps.values()].filter((app) => app.id.startsWith(`${id}/`)), changed),
      h('div', null, groupJobs(id, changed)), showHistory({group: id}, `#/logs/group/${encodeURIComponent(id)}`, changed), h('div', null, revisionTable(id, project, changed)),
    ],
  };
}
