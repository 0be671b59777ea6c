// The jobs and revisions on the page of a group.

import {chronos, jobState, lastResult, readJobs} from './chronosstate.js';
import {h} from './dom.js';
import {ago, seconds} from './format.js';
import {badge, link} from './parts.js';
import {escaped, ifAbsent, read} from './request.js';
import {servicesOf} from './services.js';
import {table} from './table.js';

/**
 * @typedef {{number: number, state: string, author: string, startedAt: string, restores: number, apps: {id: string, changed: boolean}[],
 *   changedJobs: string[], secrets: string[]}} Revision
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
    read(`/v2/revisions${escaped(group)}`).catch(ifAbsent(noProject)), // The original Marathon has none.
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
      {title: 'Schedule', wide: true, cell: ({words, schedule, parents}) => words ?? schedule ?? `after ${parents?.join(', ')}`},
      {title: 'Last run', cell: (job) => badge(...lastResult(job))},
    ],
  });
}

/** @param {Revision} revision */
const changesOf = ({restores, apps, changedJobs, secrets}) => [
  ...restores ? [`rollback to ${restores}`] : [], ...apps.filter((app) => app.changed).map(({id}) => id.split('/').at(-1)),
  ...changedJobs.map((name) => `job ${name}`), ...secrets.map((name) => `secret ${name}`),
].join(', ');

/** @param {Project} project @param {() => void} changed */
export function revisionTable({revisions, modified}, changed) {
  const current = revisions.find(({state}) => state === 'COMMITTED');
  return revisions.length > 0 && table({
    title: 'Revisions', rows: revisions, changed,
    above: !!current && modified.length > 0 && h('p', null, `Apps that have changed since revision ${current.number}: ${modified.join(', ')}`),
    columns: [
      {title: 'Revision', cell: ({number}) => String(number)},
      {title: 'Created', cell: ({startedAt}) => ago(seconds(startedAt))},
      {title: 'Result', cell: (revision) => revision === current ? badge('current', 'good') : badge(...results[revision.state])},
      {title: 'Author', wide: true, cell: ({author}) => author},
      {title: 'Changes', cell: changesOf},
    ],
  });
}
