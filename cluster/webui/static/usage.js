// The actual resource usage of tasks, which only their agents know.

import {cluster, commonName} from './cluster.js';
import {bytes, isOver, number} from './format.js';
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
