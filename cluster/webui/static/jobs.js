// The list of jobs, and the page of a job with its history.

import {calendar} from './calendar.js';
import {api, chronos, inBothZones, jobState, lastResult, readJobs, result, stateOf} from './chronosstate.js';
import {hostName} from './cluster.js';
import {h} from './dom.js';
import {ago, amounts, amountsText, duration, number, time} from './format.js';
import {drawing, graph, relatives} from './graph.js';
import {create, disable, edit, enable, kill, remove, runNow} from './jobforms.js';
import {badge, button, facts, heading, link, loading, logsOf, missing, notice, outputLinks, related, stateBadge, to} from './parts.js';
import {obstaclesIn, reasonList} from './reasons.js';
import {read} from './request.js';
import {mayAnywhere, mayIn} from './rights.js';
import {compare, table} from './table.js';

/** @typedef {import('./chronosstate.js').Job} Job */

/** @param {string[]} names */
const jobLinks = (names) => names.map((name, i) => [i > 0 && ', ', link(to('jobs', name), name)]);

/** Describes the schedule of a job. @param {Job} job */
const whenOf = (job) => job.parents ? ['after ', jobLinks(job.parents)] : h('span', {title: job.schedule}, job.words || h('code', null, job.schedule));

/** Formats a time with a possible line break between date and time. @param {number} at in milliseconds since 1970 */
const minute = (at) => time(at / 1000).slice(0, 16).split(' ').map((part, i) => [i > 0 && ' ', h('span', {class: 'whole'}, part)]);

/** @param {Job} job */
const nextOf = (job) => {
  if (job.retry) return h('time', {title: 'The last attempt failed.'}, minute(job.retry));
  if (!job.next) return '–';
  const there = inBothZones(job.next, job.zone);
  return [h('time', null, Date.parse(job.next) <= Date.now() ? 'now' : minute(Date.parse(job.next))), there && h('small', null, ` ${there}`)];
};

/** @type {Page} */
export const jobList = {
  title: 'Jobs', read: readJobs,
  show: (changed) => [heading('Jobs', undefined, related(['#/calendar', 'Calendar'], ['#/graph', 'Dependencies'])), table({
    title: 'All jobs', rows: [...chronos.jobs.values()].sort((a, b) => compare(a.name, b.name)), changed,
    empty: mayAnywhere('deployer') ? 'No jobs yet. Use “New job” to create one.' : 'No jobs in your groups.',
    text: (job) => [job.name, job.description, job.owner, job.words, job.schedule, stateOf(job)[0], lastResult(job)[0], ...job.parents ?? []].join(' '),
    columns: [
      {title: 'Job', cell: (job) => link(to('jobs', job.name), job.name), by: (job) => job.name},
      {title: 'Schedule', cell: whenOf, by: (job) => job.words || job.schedule || `after ${job.parents}`},
      {title: 'Next run', cell: nextOf, by: (job) => job.next ? Date.parse(job.next) : Infinity},
      {title: 'Last run', cell: (job) => [badge(...lastResult(job)), job.last && h('span', null, ' ', ago(job.last.ended / 1000))], by: (job) => job.last?.ended ?? 0},
      {title: 'State', cell: jobState, by: (job) => stateOf(job)[0]},
      {title: 'Change', cell: (job) => mayIn('deployer', job.group ?? '/') && button('Run…', () => runNow(job.name))},
    ],
  })],
};

/** @param {{due: string, notBefore: string, attempt: number, byHand: boolean, arguments: string}[]} rows @param {() => void} changed */
const waitingRuns = (rows, changed) => table({
  title: 'Waiting runs', rows, changed,
  columns: [
    {title: 'Requested', cell: ({due}) => ago(Number(due) / 1000)},
    {title: 'Cause', cell: ({attempt, byHand}) => attempt > 0 ? `retry ${attempt}` : byHand ? 'manual run' : 'automatic run'},
    {title: 'Not before', cell: ({notBefore}) => Number(notBefore) > 0 && time(Number(notBefore) / 1000)},
    {title: 'Arguments', cell: (run) => run.arguments && h('code', null, run.arguments)},
  ],
});

/** @param {any[]} runs @param {string} framework @param {() => void} changed */
function history(runs, framework, changed) {
  const began = (/** @type {any} */ run) => Number(run.started) || Number(run.launched);
  const took = (/** @type {any} */ run) => ((Number(run.ended) || Date.now()) - began(run)) / 1000;
  return table({
    title: 'History', rows: runs, changed, empty: 'No runs yet.',
    columns: [
      {title: 'Started', cell: (run) => ago(began(run) / 1000), by: began},
      {title: 'Result', cell: (run) => Number(run.ended) ? badge(...result(run.state)) : stateBadge(run.state), by: (run) => run.state},
      {title: 'Duration', number: true, cell: (run) => took(run) < 10 ? `${number(took(run), 1)} s` : duration(took(run)), by: took},
      {title: 'Output', cell: (run) => outputLinks(framework, run.agentId, run.taskId)},
      {title: 'Attempt', cell: (run) => (run.wish?.attempt ?? 0) + 1},
      {title: 'Host', cell: (run) => hostName(run.host)},
      {title: 'Message', cell: (run) => run.message},
    ],
  });
}

/** @param {string} name @returns {Page} */
export function oneJob(name) {
  /** The complete data of the job. @type {any} */
  let found;
  let framework = '';
  return {
    title: name,
    async read() {
      const all = readJobs();
      all.catch(() => {}); // It is awaited below, and may fail before.
      try {
        const answer = await read(`${api}/runs/${encodeURIComponent(name)}`);
        [found, framework] = [answer.jobs[0], answer.frameworkId];
      } catch (error) {
        if (/** @type {any} */ (error).status !== 400) throw await all.then(() => error, () => error);
        found = undefined; // The job was deleted, which the page shows.
      }
      await all;
    },
    show(changed) {
      const job = chronos.jobs.get(name);
      if (!job) return missing('job', name, undefined, h('p', null, link('#/jobs', 'View all jobs')));
      if (!found) return [heading(['Job ', name], jobState(job)), loading()];
      const definition = found.job;
      const around = relatives(name);
      const failed = job.last && lastResult(job)[1] === 'bad' && job.last;
      return [
        heading(['Job ', name], jobState(job), h('a', {class: 'button', href: logsOf(framework, `ChronosTask:${name}`, failed ? found.past.at(-1)?.taskId : undefined)}, 'Logs'), mayIn('deployer', job.group ?? '/') && [button('Run…', () => runNow(name)), found.runs.length + found.waiting.length > 0 && button('Kill…', () => kill(name), true),
          button('Edit…', () => edit(found)), job.disabled ? (job.parents || job.left !== 0) && button('Enable…', () => enable(found)) : button('Disable…', () => disable(found)),
          button('Delete…', () => remove(found), true)]),
        definition.description && h('p', null, definition.description),
        reasonList(obstaclesIn(found.reasons), 'The job is waiting.'),
        failed && notice(h('strong', null, 'Last run failed '), ago(failed.ended / 1000), `: ${failed.message || lastResult(job)[0]} `, found.past.slice(-1).map((/** @type {any} */ run) => outputLinks(framework, run.agentId, run.taskId)),
          (job.failures ?? 0) > 1 && `\n${number(job.failures ?? 0)} consecutive runs failed.`),
        facts([
          ['Schedule', [whenOf(job), job.zone && `, ${job.zone}`]], ['Next run', job.next || job.retry ? nextOf(job) : ''], ['Remaining runs', job.parents || job.left < 0 ? '' : number(job.left)],
          ['Waiting for', job.awaited && jobLinks(job.awaited)],
          ['Owner', [definition.ownerName, definition.owner].filter(Boolean).join(', ')], ['Resources per run', amountsText({...amounts(), cpus: definition.cpus, mem: definition.mem, disk: definition.disk})],
          ['Succeeded', number(definition.successCount)], ['Failed after all retries', number(definition.errorCount)], ['Missed', Number(found.missed) ? number(Number(found.missed)) : ''],
          ['Image', definition.container?.image], ['Command', definition.command && h('code', null, definition.command)],
        ]),
        h('div', null, found.waiting.length > 0 && waitingRuns(found.waiting, changed)),
        history([...found.past, ...found.runs].reverse(), framework, changed),
        around.length > 1 && h('section', null, h('div', {class: 'heading'}, h('h2', null, 'Related jobs')), drawing(around, name)),
      ];
    },
  };
}

/** Returns the page of jobs for an address, if there is one. @param {string[]} path @param {URLSearchParams} query @returns {Page|undefined} */
export function jobPages([first, name], query) {
  switch (first ?? '') {
    case '': return jobList;
    case 'jobs': return name ? oneJob(name) : jobList;
    case 'new': create(); return jobList;
    case 'calendar': return calendar(query);
    case 'graph': return graph;
  }
}
