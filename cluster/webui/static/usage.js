// The actual resource usage of tasks, which only their agents know.

import {chart, legend} from './chart.js';
import {cluster, commonName, tasksNamed} from './cluster.js';
import {h} from './dom.js';
import {bytes, isOver, number, stateKind} from './format.js';
import {meter} from './parts.js';
import {read} from './request.js';

/** Reads the usage of a task regularly. @param {string} framework @param {string} id */
export function usageOf(framework, id) {
  /** In the format of /task-usage. @type {any} */
  let now;
  /** @type {any} */
  let before;
  return {
    /** There is no usage for ended tasks and for unreachable agents. */
    async read() {
      before = now;
      now = await read(`/task-usage?${new URLSearchParams({framework_id: framework, task_id: id})}`).catch(() => undefined);
    },
    command: () => now?.command,
    /** "0.25 CPUs, 30 MB of memory" */
    text() {
      const {cpus_user_time_secs: user, cpus_system_time_secs: system, timestamp, mem_rss_bytes: memory} = now?.statistics ?? {};
      const then = before?.statistics;
      const rate = (user + system - then?.cpus_user_time_secs - then?.cpus_system_time_secs) / (timestamp - then?.timestamp);
      return [
        Number.isFinite(rate) && `${number(Math.max(0, rate))} CPUs`,
        memory !== undefined && `${bytes(memory)} of memory`,
      ].filter(Boolean).join(', ');
    },
  };
}

/** The maximum number of tasks in a request for /usage-history. */
const mostTasks = 200;

/** Reads usage samples; undefined after a failure. @param {string} framework @param {string[]} ids @param {Record<string, string>} [more] @returns {Promise<{interval: number, tasks: any[]}|undefined>} */
const readSamples = (framework, ids, more) => read(`/usage-history?${new URLSearchParams([['framework_id', framework], ...Object.entries(more ?? {}), ...ids.map((id) => ['task_id', id])])}`).catch(() => undefined);

/** The memory in use by the name of tasks, in bytes. @type {Map<string, number>} */
export const memory = new Map();
let memoryAsked = 0;

/** Reads the memory that the running tasks of a framework use. For large frameworks this would take too many requests. @param {string} framework */
export async function readMemory(framework) {
  if (Date.now() - memoryAsked < 10_000) return;
  memoryAsked = Date.now();
  const tasks = [...cluster.tasks.values()].filter((task) => task.framework === framework && !isOver(task.state));
  memory.clear();
  if (tasks.length === 0 || tasks.length > 5 * mostTasks) return;
  const names = new Map(tasks.map((task) => [task.id, commonName(task)]));
  for (let i = 0; i < tasks.length; i += mostTasks) {
    const found = await readSamples(framework, tasks.slice(i, i + mostTasks).map(({id}) => id), {samples: '1'});
    for (const {task_id, mem} of found?.tasks ?? []) {
      const name = names.get(task_id) ?? '';
      memory.set(name, (memory.get(name) ?? 0) + mem[mem.length - 1]);
    }
  }
}

/**
 * Reads and shows what all tasks with the same name used in the last hour. Only the master's pages have this data.
 * @param {() => string} framework @param {string} name
 */
export function lastHour(framework, name) {
  /** In the format of /usage-history. @type {{interval: number, tasks: any[]}|undefined} */
  let found;
  let [asked, running] = [0, 0];
  /** The times at which tasks ended by themselves, in milliseconds. @type {number[]} */
  let exits = [];
  return {
    async read() {
      const since = Date.now() / 1000 - 3600;
      const tasks = tasksNamed(framework(), name).filter((task) => !isOver(task.state) || (task.time ?? 0) > since);
      exits = tasks.filter((task) => stateKind(task.state) === 'bad' || task.state === 'TASK_FINISHED').map(({time}) => 1000 * (time ?? 0)).sort((a, b) => a - b);
      running = tasks.filter((task) => !isOver(task.state)).length;
      if (tasks.length === 0 || Date.now() - asked < 10_000) return;
      asked = Date.now();
      const ids = tasks.sort((a, b) => Number(isOver(a.state)) - Number(isOver(b.state)) || (b.time ?? 0) - (a.time ?? 0)).slice(0, mostTasks).map(({id}) => id);
      found = await readSamples(framework(), ids);
    },
    /** @param {number[]} deployments their times, in milliseconds */
    show(deployments) {
      if (!found || found.tasks.length === 0) return null;
      const step = found.interval * 1000;
      /** @type {Map<number, number[]>} by time: the used and requested memory, and the same for CPUs */
      const sums = new Map();
      for (const {times, cpus, mem, cpus_requested, mem_requested} of found.tasks) {
        for (const [i, time] of times.entries()) {
          const at = Math.floor(time * 1000 / step) * step;
          sums.set(at, [mem[i], mem_requested, cpus[i], cpus_requested].map((value, j) => value + (sums.get(at)?.[j] ?? 0)));
        }
      }
      const rows = [...sums].sort(([a], [b]) => a - b);
      if (rows.length > 1 && running > 1) rows.pop(); // Other agents may not have sent their sample yet.
      const used = (/** @type {string} */ title, /** @type {number} */ column, /** @type {'bytes'|'number'} */ unit) => {
        const points = rows.map(([at, sum]) => ({at, value: sum[column], limit: sum[column + 1]}));
        const {value = 0, limit = 0} = running > 0 && points.at(-1) || {};
        const format = unit === 'bytes' ? bytes : number;
        return meter(title, format(value), limit > 0 && ` of ${format(limit)} requested`,
          chart(title, {unit, points, step, limit: 'requested', deployments, restarts: exits.slice(-200)}));
      };
      return h('section', {'aria-label': 'Usage in the last hour', 'data-key': 'usage'},
        h('div', {class: 'heading'}, h('h2', null, 'Usage in the last hour'),
          exits.length > 0 && h('p', {class: 'empty'}, `${number(exits.length)} ${exits.length === 1 ? 'instance' : 'instances'} exited`), legend()),
        h('div', {class: 'meters large'}, used('Memory', 0, 'bytes'), used('CPUs', 2, 'number')));
    },
  };
}
