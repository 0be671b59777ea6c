// The jobs of the batch queue. Its JSON omits zeros, including the state WAITING.

import {cluster, hostName, taskKey} from './cluster.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {badge, bar, button, facts, heading, link, logsOf, missing, notice, outputLinks, to} from './parts.js';
import {prose} from './prose.js';
import {reasonList} from './reasons.js';
import {ifAbsent, read, send} from './request.js';
import {mayIn, mayReadFilesOf, mayRetry} from './rights.js';
import {table} from './table.js';
import {hostOf} from './tasks.js';

const batchPath = '/services/troupe-batch/v1/jobs';

/** The numbers of recent and of active jobs that are shown in addition to the running ones. */
const recentJobs = 200;
const activeJobs = 2000;

/** The limit of the queue for the items that it lists in addition to those that it stores. */
const maxUnfolded = 100_000;

/** @type {Record<string, string>} */
const batchKinds = {waiting: 'warn', running: 'good', succeeded: 'over', failed: 'bad', canceled: 'over'};

/** @param {any} jobOrItem */
const batchBadge = ({state = 'WAITING'}) => badge(state.toLowerCase(), batchKinds[state.toLowerCase()]);

/** @param {any} status */
function batchProgress(status) {
  const states = Object.keys(batchKinds).filter((state) => status[state]);
  const all = states.reduce((sum, state) => sum + status[state], 0);
  return [states.map((state) => `${status[state]} ${state}`).join(', '), bar((status.succeeded ?? 0) / all, (status.running ?? 0) / all, (status.failed ?? 0) / all)];
}

/** @param {any} status @param {any} [item] */
const nameOf = (status, item) => `${item ? `item ${item.index ?? 0} of ` : ''}batch job ${status.id}`;

/** @param {string} action @param {any} status @param {any} [item] */
const change = (action, status, item) => send('POST', `${batchPath}/${status.id}/${action}${item ? `?items=${item.index ?? 0}` : ''}`);

/** Returns the buttons that retry or cancel a job, or one of its items. @param {any} status @param {any} [item] */
function changeButtons(status, item) {
  const has = (/** @type {string[]} */ ...states) => states.some((state) => item ? (item.state ?? 'WAITING').toLowerCase() === state : status[state]);
  return [
    has('failed', 'canceled') && mayRetry(status) && button('Retry…', () => ask({
      title: `Retry ${nameOf(status, item)}?`, button: 'Retry', act: () => change('retry', status, item),
      about: item ? 'The item runs again.' : 'Its failed and canceled items run again. Those that have succeeded don’t.',
    })), ' ',
    has('waiting', 'running') && mayIn('deployer', status.job.group) && button('Cancel…', () => ask({
      title: `Cancel ${nameOf(status, item)}?`, button: item ? 'Cancel item' : 'Cancel job', danger: true, act: () => change('cancel', status, item),
      about: item ? 'It is stopped, and runs again only after “Retry…”.' : 'Its running items are stopped, and the waiting ones don’t start.',
    }), true),
  ];
}

/** @param {any[]} jobs @param {() => void} changed */
function batchShares(jobs, changed) {
  /** @type {Map<string, {name: string, cpus: number, waiting: number}>} */
  const groups = new Map();
  for (const {job, running = 0, waiting = 0} of jobs.filter((status) => status.running || status.waiting)) {
    const name = `/${job.group.split('/')[1]}`;
    const sum = groups.get(name) ?? {cpus: 0, waiting: 0};
    groups.set(name, {name, cpus: sum.cpus + running * job.tasks * job.cpus, waiting: sum.waiting + waiting});
  }
  const rows = [...groups.values()];
  const all = rows.reduce((sum, group) => sum + group.cpus, 0) || 1;
  return table({
    title: 'Groups', rows, changed, empty: 'No group that you may view has active jobs.', text: (group) => group.name,
    columns: [
      {title: 'Group', cell: (group) => group.name, by: (group) => group.name},
      {title: 'CPUs', number: true, cell: (group) => `${+group.cpus.toFixed(3)}`, by: (group) => group.cpus},
      {title: 'Share', number: true, cell: (group) => `${Math.round(100 * group.cpus / all)}%`},
      {title: 'Waiting items', number: true, cell: (group) => `${group.waiting}`, by: (group) => group.waiting},
    ],
  });
}

/** @returns {Page} */
export function batchList() {
  /** @type {any[]} */
  let jobs = [];
  let omitted = 0;
  return {
    title: 'Batch',
    async read() {
      /** @type {Map<number, any>} */
      const found = new Map();
      for (const active of [false, true]) {
        for (let after = 0, more = true; more;) {
          const page = await read(`${batchPath}?active=${active}&latest=${active ? activeJobs : recentJobs}&after=${after}`);
          for (const status of page.jobs ?? []) {
            found.set(status.id, status);
            after = status.id;
          }
          more = page.more;
          if (active) omitted = page.omitted ?? 0;
        }
      }
      jobs = [...found.values()].sort((a, b) => b.id - a.id);
    },
    show: (changed) => [heading('Batch'),
      omitted > 0 && notice(`Earlier waiting jobs that aren't shown or counted: ${omitted}. `, h('code', null, 'troupe batch list --all'), ' shows them.'),
      batchShares(jobs, changed), table({
        title: 'Active and recent jobs', rows: jobs, changed, empty: prose('No jobs yet. Add one with `troupe batch submit`.'),
        text: (status) => `${status.id} ${status.job.name} ${status.job.group} ${status.state ?? 'waiting'}`,
        columns: [
          {title: 'Job', cell: (status) => link(to('batch', `${status.id}`), `${status.id} ${status.job.name}`), by: (status) => status.id},
          {title: 'Group', cell: (status) => status.job.group, by: (status) => status.job.group},
          {title: 'State', cell: batchBadge, by: (status) => status.state ?? ''},
          {title: 'Items', cell: batchProgress},
          {title: 'Reason', cell: (status) => prose(status.reason ?? '')},
          {title: 'Change', cell: (status) => changeButtons(status)},
        ],
      })],
  };
}

/** Quotes a word if a shell would split or interpret it. @param {string} word */
const shellWord = (word) => /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** Links to the output of an item's latest attempt, and names its files. @param {any} status @param {any} item */
function itemOutput({id, job, principal, framework_id: framework, output_files: files, error_files: errorFiles}, item) {
  const {index = 0, attempts = 0, tasks = []} = item;
  if (attempts === 0) return null;
  if (!job.image && !mayReadFilesOf(principal)) return h('small', null, 'only for the submitter');
  const paths = [...new Set([files?.[index], errorFiles?.[index]].filter(Boolean))].map((path) => h('div', null, h('code', null, path)));
  // The queue forgets the hosts of items that have succeeded at once.
  return [paths, Array.from({length: job.first_only ? 1 : job.tasks}, (_, rank) => {
    const taskID = `batch-${id}-${index}.${attempts}.${rank}`;
    const agent = tasks[rank]?.agent_id ?? cluster.tasks.get(taskKey(framework, taskID))?.agent;
    const host = tasks[rank] ? hostName(tasks[rank].host) : hostOf(agent);
    const names = {stdout: job.output ? 'output_file' : 'stdout', stderr: job.error ? 'error_file' : job.output ? 'output_file' : 'stderr'};
    return h('div', null, host, ' ', agent ? outputLinks(framework, agent, taskID, names) : !files && link(logsOf(framework, `batch-${id}`, taskID), 'Logs'));
  })];
}

/** @param {string} id @returns {Page} */
export function oneBatchJob(id) {
  /** @type {any} null for an unknown job */
  let status;
  let unfolded = 1000;
  return {
    title: 'Batch job',
    async read() {
      status = await read(`${batchPath}/${encodeURIComponent(id)}?unfold=${unfolded}`).catch(ifAbsent(null));
    },
    show(changed) {
      if (status === null) return missing('batch job', id, 'The job has expired or belongs to a group that you may not view.');
      const {job, reasons = []} = status;
      const obstacles = reasons.filter((/** @type {import('./reasons.js').Reason} */ {blocking}) => blocking);
      const total = Object.keys(batchKinds).reduce((sum, state) => sum + (status[state] ?? 0), 0);
      /** @type {any[]} */
      const rows = [...status.items ?? []].sort((a, b) => +(b.state === 'FAILED') - +(a.state === 'FAILED'));
      return [heading(`Batch job ${id}`, batchBadge(status), changeButtons(status)), reasonList(obstacles, 'Items are waiting.'), facts([
        ['Name', job.name], ['Group', job.group], ['Items', batchProgress(status)], ['Reason', obstacles.length === 0 && status.reason && prose(status.reason)], ['Image', job.image], ['User', job.user],
        ['Command', job.command && h('code', null, job.command.map(shellWord).join(' '))], ['Directory', job.directory], ['Output file', job.output],
      ]), table({
        title: 'Items', rows, changed, text: (item) => `${item.index ?? 0} ${item.state ?? 'waiting'} ${item.message ?? ''}`,
        above: rows.length < total && h('p', null, `The job has ${total} items. Omitted ones are waiting, canceled, or have succeeded at once. `,
          unfolded < maxUnfolded && button('Load more', () => {
            unfolded *= 10;
            dispatchEvent(new Event('done'));
          })),
        columns: [
          {title: 'Index', cell: (item) => `${item.index ?? 0}`, by: (item) => item.index ?? 0},
          {title: 'State', cell: batchBadge, by: (item) => item.state ?? ''},
          {title: 'Attempts', number: true, cell: (item) => `${item.attempts ?? 0}`},
          {title: 'Message', cell: (item) => item.message ?? ''},
          {title: 'Output', cell: (item) => itemOutput(status, item)},
          {title: 'Change', cell: (item) => !!job.array && changeButtons(status, item)},
        ],
      })];
    },
  };
}
