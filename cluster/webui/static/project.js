// The jobs and revisions on the page of a group, and the rollback to a revision.

import {withoutFacts} from './appforms.js';
import {plan} from './changes.js';
import {chronos, jobState, lastResult, readJobs} from './chronosstate.js';
import {ask, field, later} from './dialog.js';
import {h} from './dom.js';
import {ago, capital, seconds} from './format.js';
import {appPath} from './marathonstate.js';
import {badge, button, link} from './parts.js';
import {escaped, ifAbsent, isDenial, read, send} from './request.js';
import {mayIn} from './rights.js';
import {servicesOf} from './services.js';
import {prose} from './prose.js';
import {table} from './table.js';

/**
 * @typedef {{number: number, state: string, author: string, startedAt: string, restores: number, apps: {id: string, changed: boolean}[],
 *   key: string, jobs: string[], changedJobs: string[], secrets: string[], recorded?: boolean, failure?: string, rolledBack?: boolean}} Revision
 * @typedef {{revisions: Revision[], modified: string[]}} Project
 */

/** The words of `troupe app versions --group`, with their severities. @type {Record<string, [string, string]>} */
const results = {
  DEPLOYING: ['deploying', 'warn'], PAUSED: ['canary', 'warn'], FAILING: ['failed', 'bad'], FAILED: ['failed', 'bad'], REPLACED: ['replaced', 'over'], COMMITTED: ['worked', 'over'],
};

/** @type {Project} */
export const noProject = {revisions: [], modified: []};

/** @param {string} group @returns {Promise<Project>} */
export async function readProject(group) {
  const [project] = await Promise.all([
    // The original Marathon has no revisions, and the users of a subgroup may not view them.
    read(`/v2/revisions${escaped(group)}`).catch((error) => isDenial(error) ? noProject : ifAbsent(noProject)(error)),
    servicesOf('chronos').length > 0 && readJobs().catch(() => {}), // groupJobs shows the reason.
  ]);
  return project;
}

/** @param {string} group @param {() => void} changed */
export function groupJobs(group, changed) {
  const rows = [...chronos.jobs.values()].filter((job) => `${job.group}/`.startsWith(`${group}/`));
  return chronos.trouble ? h('p', {class: 'notice'}, `The jobs are unknown: ${chronos.trouble}`) : rows.length > 0 && table({
    title: 'Jobs in the group', rows, changed, columns: [
      {title: 'Job', cell: ({name}) => link(`#/jobs/${encodeURIComponent(name)}`, name)},
      {title: 'State', cell: jobState},
      {title: 'Schedule', cell: ({words, schedule, parents}) => words ?? schedule ?? `after ${parents?.join(', ')}`},
      {title: 'Last run', cell: (job) => badge(...lastResult(job))},
    ],
  });
}

/** @param {Revision} revision */
const changesOf = ({restores, apps, changedJobs, secrets}) => [
  ...restores ? [`rollback to ${restores}`] : [], ...apps.filter((app) => app.changed).map(({id}) => id.split('/').at(-1)),
  ...changedJobs.map((name) => `job ${name}`), ...secrets.map((name) => `secret ${name}`),
].join(', ');

/** Says why the latest revision has failed. After a rollback, the apps themselves look healthy. @param {Project} project */
export const revisionNotice = ({revisions: [last]}) => last && ['FAILING', 'FAILED'].includes(last.state) && h('p', {class: 'notice hint'},
  h('strong', null, `Revision ${last.number} has failed${last.rolledBack ? ', and was rolled back automatically' : ''}. `), last.failure && h('bdi', null, prose(`${capital(last.failure)}.`)));

/** Returns the existing jobs that the revisions after a target have added. @param {string} group @param {Revision[]} revisions @param {Revision} target */
const laterJobs = (group, revisions, target) => [...new Set(revisions.filter(({number, state}) => number > target.number && state === 'COMMITTED').flatMap(({jobs}) => jobs))]
  .filter((name) => !target.jobs.includes(name) && chronos.jobs.get(name)?.group === group);

/** The apps in Marathon's plan that later revisions have added. @param {any} rollback @returns {string[]} */
const laterApps = ({apps}) => apps.filter((/** @type {any} */ app) => !app.after).map((/** @type {any} */ app) => app.before.id);

/** @param {any} restored an app in Marathon's plan */
async function describeApp({before, after}) {
  const definition = before && withoutFacts(await read(`${appPath(after.id)}/versions/${after.version}`));
  const size = {...definition?.instances !== undefined && {instances: after.instances}, ...definition?.members && {members: after.members}};
  return h('div', null, h('h3', null, after.id), before ? await plan({...definition, ...size}) : h('p', null, 'It was deleted, and is created again.'));
}

/** @param {string} group @param {number} number */
async function describeRollback(group, number) {
  const {rollback, revisions} = await read(`/v2/revisions${escaped(group)}?rollback=${number}`);
  const added = [...laterApps(rollback), ...laterJobs(group, revisions, rollback.revision).map((name) => `job ${name}`)];
  return [
    added.length > 0 && field('prune', `Remove the services that were added later: ${added.join(', ')}. Otherwise they keep running.`, {type: 'checkbox'}),
    ...await Promise.all(rollback.apps.filter((/** @type {any} */ app) => app.after).map(describeApp)),
    rollback.revision.jobs.length > 0 && h('p', null, `These jobs get their definitions of that revision: ${rollback.revision.jobs.join(', ')}.`),
    rollback.releases.length > 0 && h('p', null, `The releases of ${rollback.releases.join(', ')} have run since, and are not undone.`),
  ].filter(Boolean);
}

/** Preparing the jobs has no effect by itself, and the servers complete the operation. @param {string} group @param {number} number @param {boolean} prune */
async function startRollback(group, number, prune) {
  const {key, rollback, revisions} = await read(`/v2/revisions${escaped(group)}?newKey=true&rollback=${number}`);
  const target = rollback.revision;
  const [remove, removedJobs] = prune ? [laterApps(rollback), laterJobs(group, revisions, target)] : [[], []];
  const changedJobs = [...removedJobs];
  if (target.jobs.length + removedJobs.length > 0) {
    const jobs = {restores: target.jobs.length > 0 ? target.key : '', recorded: !!target.recorded, remove: removedJobs};
    const {changes = []} = await (await send('PUT', `/v1/scheduler/revisions${escaped(group)}?${new URLSearchParams({key})}`, jobs)).json();
    changedJobs.push(...changes.map((/** @type {any} */ {after}) => after.name));
  }
  await send('POST', '/v2/operations', {kind: 'apply', remove, revision: {group, key, restores: number, jobs: target.jobs, changedJobs, awaitedRemovals: remove}});
}

/** @param {string} group @param {number} number */
const rollBack = (group, number) => ask({
  title: `Roll back ${group} to revision ${number}?`, button: 'Roll back', wide: true, about: 'Secrets, data and the numbers of instances stay as they are.',
  fields: later(describeRollback(group, number)), act: (values) => startRollback(group, number, values.has('prune')),
});

/** @param {string} group @param {Project} project @param {() => void} changed */
export function revisionTable(group, {revisions, modified}, changed) {
  const current = revisions.find(({state}) => state === 'COMMITTED');
  const isRestorable = (/** @type {Revision} */ revision) => revision.state === 'COMMITTED' && (revision !== current || modified.length > 0);
  return revisions.length > 0 && table({
    title: 'Revisions', rows: revisions, changed,
    above: !!current && modified.length > 0 && h('p', null, `Apps that have changed since revision ${current.number}: ${modified.join(', ')}`),
    columns: [
      {title: 'Revision', cell: ({number}) => String(number)},
      {title: 'Created', cell: ({startedAt}) => ago(seconds(startedAt))},
      {title: 'Result', cell: (revision) => revision === current ? badge('current', 'good') : [badge(...results[revision.state]),
        revision.rolledBack && ' rolled back automatically', revision.failure && h('small', {class: 'hits'}, h('bdi', null, prose(revision.failure)))]},
      {title: 'Author', cell: ({author}) => author},
      {title: 'Changes', cell: changesOf},
      {title: 'Action', cell: (revision) => isRestorable(revision) && mayIn('deployer', group) && button(`Roll back to ${revision.number}…`, () => rollBack(group, revision.number))},
    ],
  });
}
