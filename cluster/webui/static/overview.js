// The overview shows on one screen whether everything works. Each list begins with its worst entries, and links to the others.

import {agentState, noAgents} from './agents.js';
import {create} from './appforms.js';
import {chronos, lastResult, readJobs, stateOf as stateOfJob} from './chronosstate.js';
import {cluster, readAgent, readAgents, usage} from './cluster.js';
import {h} from './dom.js';
import {ago, counted, measured, number, seconds} from './format.js';
import {frameworkState} from './frameworks.js';
import {loadCharts, loads, maxMeasured, percentage, readLoad} from './load.js';
import {stateOf} from './marathonstate.js';
import {badge, button, heading, link, loading, to} from './parts.js';
import {read} from './request.js';
import {mayAnywhere, seesOnlyGroups} from './rights.js';
import {servicesOf} from './services.js';
import {compare} from './table.js';
import {causes, readTroubles, severityKind, troublesOf, troubleTable} from './troubles.js';

/** @typedef {{id: string, pod?: boolean, state: string, running: number, instances: number}} App */
/** @typedef {{version: string, apps: string[], author?: string, scaled?: boolean, result: string}} Deployment */
/** @typedef {{group: string, name: string, href: string, note: string, state: [string, string], isJob?: boolean}} Workload an app or a job */

/** The maximum lengths of the lists. */
const limits = {problems: 4, groups: 20, workloads: 12, hosts: 6, deployments: 5};

/** The latest responses. After a failed request, the error replaces the value, so that the page shows no outdated state. */
const parts = {
  /** @type {{value?: Record<string, number>, error?: string}} */
  metrics: {},
  /** @type {{value?: {apps: App[], deployments: Deployment[]}, error?: string}} */
  apps: {},
  /** @type {{value?: import('./chronosstate.js').Job[], error?: string}} */
  jobs: {},
  /** @type {{value?: {settings?: any, declined?: boolean, listed?: number, snapshots?: {volume?: string, time: number}[]}, error?: string}} */
  backups: {},
  /** @type {{value?: import('./troubles.js').Trouble[], error?: string}} */
  problems: {},
};

const kinds = ['bad', 'warn', 'good', 'over'];
const has = (/** @type {string} */ service) => servicesOf(service).length > 0;
const pathOf = (/** @type {string} */ first, /** @type {string} */ id) => to(first, ...id.split('/').slice(1));
const groupOf = (/** @type {string} */ id) => id.replace(/\/[^/]*$/, '') || '/';
const problemsOf = (/** @type {RegExp} */ kinds) => parts.problems.value ? troublesOf(kinds) : [];
const empty = (/** @type {any[]} */ ...text) => h('p', {class: 'empty'}, text);

/** @param {string} title @param {any} summary @param {any} more a link to the whole list @param {...any} content */
const card = (title, summary, more, ...content) => h('section', {class: 'card', 'data-key': title},
  h('div', {class: 'heading'}, h('h2', null, title), h('span', {class: 'count'}, summary), more),
  h('div', {class: 'content', tabindex: 0, role: 'region', 'aria-label': title}, content));

/** @param {any[][]} rows @param {string[]} [titles] */
const list = (rows, titles) => h('table', null,
  titles && h('thead', null, h('tr', null, titles.map((title, i) => h('th', {scope: 'col', class: i > 1 && 'number'}, title)))),
  h('tbody', null, rows.map((cells) => h('tr', null, cells.map((cell, i) => h('td', {class: i > 1 && 'number'}, cell))))));

/** A job that isn't running shows the result of its last run. @param {import('./chronosstate.js').Job} job */
const jobResult = (job) => stateOfJob(job)[1] === 'over' && job.last && !job.disabled ? lastResult(job) : stateOfJob(job);

/** @returns {Workload[]} */
const workloads = () => [
  ...(parts.apps.value?.apps ?? []).map((app) => ({
    group: groupOf(app.id), name: app.id.slice(app.id.lastIndexOf('/') + 1), href: app.pod ? '#/apps' : pathOf('apps', app.id),
    note: app.instances > 0 && app.state !== 'finished' ? `${number(app.running)}/${number(app.instances)}` : '', state: stateOf(app),
  })),
  ...(parts.jobs.value ?? []).map((job) => ({group: job.group || '/', name: job.name, href: to('jobs', job.name), note: 'job', state: jobResult(job), isJob: true})),
];

/** @param {Workload[]} all */
function workloadCard(all) {
  const urgency = (/** @type {Workload} */ {state}) => Math.min(2, kinds.indexOf(state[1]));
  const groups = [...Map.groupBy(all.sort((a, b) => urgency(a) - urgency(b)), ({group}) => group)].sort(([a, [x]], [b, [y]]) => urgency(x) - urgency(y) || compare(a, b));
  const jobs = all.filter(({isJob}) => isJob).length;
  const pageOf = (/** @type {string} */ group, /** @type {Workload[]} */ members) => members.every(({isJob}) => isJob) ? '#/jobs' : group === '/' ? '#/apps' : pathOf('group', group);
  const errors = [['Marathon', parts.apps.error], ['Chronos', parts.jobs.error]].filter(([, error]) => error);
  return card('Apps and jobs', [all.length > jobs && counted(all.length - jobs, 'app'), jobs > 0 && counted(jobs, 'job')].filter(Boolean).join(', '), has('marathon') && link('#/apps', 'All apps'),
    errors.map(([name, error]) => h('p', null, badge(`No states from ${name}`, 'warn'), ' ', h('small', null, error))),
    all.length + errors.length === 0 && (has('marathon') && !parts.apps.value || has('chronos') && !parts.jobs.value ? loading() : empty('No apps or jobs yet.')),
    groups.slice(0, limits.groups).map(([group, members]) => h('div', {class: 'group'},
      h('h3', null, link(pageOf(group, members), group === '/' ? 'No group' : group)),
      h('ul', null, members.slice(0, limits.workloads).map(({name, href, note, state}) => h('li', null, h('a', {href, title: name}, name), h('small', null, note), badge(...state))),
        members.length > limits.workloads && h('li', null, link(pageOf(group, members.slice(limits.workloads)), `${number(members.length - limits.workloads)} more`))))),
    groups.length > limits.groups && empty(link(has('marathon') ? '#/apps' : '#/jobs', counted(groups.length - limits.groups, 'more group'))));
}

/** Without Marathon and Chronos, the frameworks are what runs. */
function frameworkCard() {
  const [used, all] = [usage('framework'), [...cluster.frameworks].filter(([, {completed}]) => !completed).sort(([, a], [, b]) => Number(!!a.active) - Number(!!b.active))];
  return card('Frameworks', cluster.known && number(all.length), link('#/frameworks', 'All frameworks'), !cluster.known ? loading() : all.length === 0 ? empty('No frameworks are registered.') :
    list(all.slice(0, limits.groups).map(([id, framework]) => [link(to('frameworks', id), framework.framework_info.name || id), frameworkState(framework), counted(used.get(id)?.tasks ?? 0, 'task')])));
}

const resultKinds = /** @type {Record<string, string>} */ ({succeeded: 'good', deploying: 'warn'});

/** @param {{apps: App[], deployments: Deployment[]}} overview */
function deploymentCard({apps, deployments}) {
  const appLink = (/** @type {string} */ id) => apps.some((app) => app.id === id && !app.pod) ? link(pathOf('apps', id), id) : id;
  return card('Last deployments', null, link('#/deployments', 'In progress'), deployments.length === 0 ? empty('No deployments yet.') :
    list(deployments.slice(0, limits.deployments).map(({version, apps: ids, author, scaled, result}) => [
      [ids.slice(0, 2).map((id, i) => [i > 0 && ', ', appLink(id)]), ' ',
        h('small', null, [ids.length > 2 && `and ${number(ids.length - 2)} more`, scaled && 'scaled', author && `by ${author}`].filter(Boolean).join(' '))],
      badge(result, resultKinds[result] ?? 'bad'), ago(seconds(version)),
    ])));
}

/** Returns the agents that the card shows: those that get no tasks, and then the busiest ones. */
function firstAgents() {
  const all = [...cluster.agents.values()];
  const rank = (/** @type {import('./cluster.js').Agent} */ {id, active, deactivated, drain, used, total}) => deactivated || drain ? 2 : !active ? 3 :
    all.length <= limits.hosts ? 0 : all.length > maxMeasured ? Math.max(used.cpus / total.cpus || 0, used.mem / total.mem || 0) : Math.max(...loads.map(({share}) => share(id) ?? 0));
  if (all.length <= maxMeasured) all.sort((a, b) => compare(a.host, b.host) || a.port - b.port);
  return all.map((agent) => ({agent, rank: rank(agent)})).sort((a, b) => b.rank - a.rank).slice(0, limits.hosts).map(({agent}) => agent);
}

function hostCard() {
  const metrics = parts.metrics.value;
  const absent = problemsOf(/^agent_(unreachable|missing|down)$/).flatMap(({kind, severity, hosts = []}) => hosts.map((host) => [host, badge(kind.slice('agent_'.length), severityKind(severity)), '', '', '']));
  const agents = firstAgents();
  const rows = [...absent, ...agents.map((agent) => [
    link(to('agents', agent.id), agents.some((other) => other !== agent && other.host === agent.host) ? `${agent.host}:${agent.port}` : agent.host),
    agentState(agent), ...loads.map(({share}) => percentage(share(agent.id))),
  ])];
  const active = metrics?.['master/slaves_active'] ?? [...cluster.agents.values()].filter((agent) => agent.active).length;
  const allocated = measured.filter(({name}) => name !== 'disk' && metrics?.[`master/${name}_total`]).map(({name, title, format}) =>
    `${title} ${format(metrics?.[`master/${name}_used`] ?? 0)} of ${format(metrics?.[`master/${name}_total`] ?? 0)}`);
  return card('Hosts', (metrics || cluster.known) && `${counted(active, 'host')} active`, link('#/agents', 'All hosts'), loadCharts(),
    rows.length > 0 ? list(rows.slice(0, limits.hosts), ['Host', 'State', ...loads.map(({title}) => title)]) : cluster.known ? empty(noAgents) : loading(),
    allocated.length > 0 && h('p', null, h('small', null, `Allocated to tasks: ${allocated.join(', ')}`)));
}

function backupCard() {
  const {value: {settings, declined, listed, snapshots = []} = {}, error} = parts.backups;
  const [problem] = problemsOf(/snapshot|^repository_/);
  const all = snapshots.toSorted((a, b) => b.time - a.time);
  const [newest, oldest, volumes] = [all[0], all.at(-1), all.filter(({volume}) => volume).length];
  const state = (/** @type {any} */ text, /** @type {string} */ kind, /** @type {any[]} */ ...details) =>
    h('p', null, badge(text, problem ? severityKind(problem.severity) : kind), ' ', h('small', null, details, problem && [' ', link('#/problems', 'See the problem')]));
  return card('Last backup', null, has('marathon') && link('#/volumes', 'All volumes'),
    error ? state('unknown', 'over', error) : !parts.backups.value ? loading() :
    !settings ? state(declined ? 'declined' : 'not set up', 'over', 'Start with ', h('code', null, 'troupe snapshot setup'), '.') :
    !listed ? state('unknown', 'over', 'The master hasn’t read the repository yet.') :
    !oldest ? state('none yet', 'over') :
    state(ago(newest.time), 'good', [volumes > 0 && counted(volumes, 'volume'), volumes < all.length && 'the masters’ state'].filter(Boolean).join(' and '), '.',
      newest.time - oldest.time > 3600 && [` The oldest is that of ${oldest.volume ?? 'the state'}: `, ago(oldest.time), '.']));
}

/** Returns the badge for the state of the whole cluster. It says “All is well” only when all parts are known. @param {Workload[]} all */
function verdict(all) {
  const problems = parts.problems.value;
  if (!problems || cluster.trouble) return (parts.problems.error || cluster.trouble) && badge('State unknown', 'warn');
  const urgent = problems.filter(({severity}) => severity !== 'NOTICE');
  if (urgent.length > 0) return badge(counted(urgent.length, 'problem'), severityKind(urgent[0].severity));
  const failed = all.filter(({state}) => state[1] === 'bad').length;
  if (failed > 0) return badge(`${counted(failed, 'failure')} of apps or jobs`, 'warn');
  if (parts.apps.error || parts.jobs.error) return badge('State unknown', 'warn');
  if (problems.length > 0) return badge(counted(problems.length, 'notice'), 'over');
  return cluster.agents.size > 0 && (parts.apps.value || !has('marathon')) && (parts.jobs.value || !has('chronos')) && badge('All is well', 'good');
}

/** Says how to begin while the cluster has no host, or neither apps nor jobs. @param {Workload[]} all */
function firstSteps(all) {
  const step = (/** @type {any[]} */ ...content) => card('First steps', null, null, h('p', null, content));
  if (!cluster.known || !mayAnywhere('deployer') || all.length > 0) return null;
  if (cluster.agents.size === 0) return step('Add a host on which apps can run: ', h('code', null, 'troupe host add USER@HOST'));
  return parts.apps.value && (parts.jobs.value || !has('chronos')) &&
    step(button('Create an app…', create), ' or deploy a Compose project from its folder: ', h('code', null, 'troupe apply compose.yaml'));
}

/** The parts whose requests are running. A service that hangs must not delay the others. */
const pending = new Set();

/** @type {Page} */
export const overview = {
  title: 'Overview', early: true, gradual: true,
  leave() {
    Object.assign(parts, {metrics: {}, apps: {}, jobs: {}, backups: {}, problems: {}});
  },
  async read(changed) {
    const update = async (/** @type {keyof typeof parts} */ name, /** @type {() => Promise<any>} */ request) => {
      if (pending.has(name)) return;
      pending.add(name);
      parts[name] = await request().then((value) => ({value}), ({message}) => ({error: message}));
      pending.delete(name);
      changed();
    };
    const selected = cluster.agents.size > maxMeasured ? firstAgents().map(({id}) => id) : []; // none: all
    readLoad(...selected).then(changed);
    if (has('marathon')) update('apps', () => read('/v2/overview'));
    if (has('chronos')) update('jobs', () => readJobs().then(() => [...chronos.jobs.values()]));
    update('backups', () => read('/snapshots?latest=true'));
    await Promise.all([update('problems', () => readTroubles().then(causes)), !seesOnlyGroups() && update('metrics', () => read('/metrics/snapshot')),
      cluster.known && (selected.length > 0 ? Promise.all(selected.map(readAgent)) : readAgents())]);
  },
  show() {
    const [all, problems, running] = [workloads(), parts.problems.value ?? [], parts.metrics.value?.['master/tasks_running']];
    return h('div', {class: 'overview'},
      heading('Overview', verdict(all) || null, link('#/tasks', running === undefined ? 'All tasks' : `${counted(running, 'task')} running`)),
      parts.problems.error ? card('Problems', null, null, empty(parts.problems.error)) : problems.length === 0 ? h('div', {hidden: true}) :
        card('Problems', problems.length > limits.problems && `the first ${limits.problems} of ${number(problems.length)}`, link('#/problems', 'All problems'), troubleTable(problems.slice(0, limits.problems), true)),
      firstSteps(all) || h('div', {hidden: true}),
      h('div', {class: 'cards'},
        h('div', null, has('marathon') || has('chronos') ? workloadCard(all) : frameworkCard(), parts.apps.value && deploymentCard(parts.apps.value)),
        h('div', null, hostCard(), backupCard())));
  },
};
