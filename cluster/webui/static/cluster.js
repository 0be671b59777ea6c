// The state of the cluster: the initial state and the changes from the event stream.

import {amounts, amountsOf, isOver} from './format.js';
import {joinLeader} from './leader.js';
import {lines, records} from './recordio.js';
import {asJSON, at, isDenial, read, Refused, request} from './request.js';

/** @typedef {import('./format.js').Amounts} Amounts */
/**
 * @typedef {{id: string, framework: string, agent: string, executor: string, name: string, state: string, healthy?: boolean, time?: number, message?: string, explained?: boolean} & Amounts} Task explained: it has ended, and the status that says how has come
 * of which there may be hundreds of thousands: only what tables show is kept; time and message: of the last change
 */
// host is the name that users see, and hostname the one that other hosts connect to.
/** @typedef {{id: string, host: string, hostname: string, ip: string, port: number, active: boolean, deactivated: boolean, drain?: any, total: Amounts, used: Amounts, offered: Amounts, registered?: number}} Agent */

export const cluster = {
  /** @type {Map<string, Agent>} by id */
  agents: new Map(),
  /** Hosts of removed agents by ID, for their tasks. @type {Map<string, string>} */
  lost: new Map(),
  /** @type {Map<string, any>} by ID, including completed ones */
  frameworks: new Map(),
  /** @type {Map<string, Task>} by taskKey */
  tasks: new Map(),
  /** @type {Task[]} some of the newest tasks, until all have been read */
  newest: [],
  /** Whether the state has been read. */
  known: false,
  /** The error of the stream; empty while it is connected. */
  trouble: '',
  /** Whether the trouble is a lack of rights, which no other master would solve. */
  isDenied: false,
};

/** Returns the name that users see for the hostname of an agent. @param {string} hostname */
export const hostName = (hostname) => [...cluster.agents.values()].find((agent) => agent.hostname === hostname)?.host ?? hostname;

/** @param {string} framework @param {string} task */
export const taskKey = (framework, task) => `${framework}/${task}`;

/** Stores equal texts of different tasks only once. @type {Map<string, string>} */
const texts = new Map();
/** @param {string} text */
const once = (text) => texts.get(text) ?? (texts.set(text, text), text);

/** @param {Task} task */
function keepTask(task) {
  for (const name of /** @type {const} */ (['framework', 'agent', 'state', 'message'])) task[name] = once(task[name] ?? '');
  if (task.name === task.id) task.name = task.id;
  cluster.tasks.set(taskKey(task.framework, task.id), task);
}

/** The minimum limit for stored tasks. The actual limit is at least twice the number in the initial state. */
const crowd = 20_000;
let most = crowd;

/** Removes the oldest ended tasks if there are too many. The master does the same, but sends no event for it. */
function forgetTasks() {
  if (cluster.tasks.size < most) return;
  for (const [key, task] of cluster.tasks) {
    if (cluster.tasks.size <= most / 2) break;
    if (isOver(task.state)) cluster.tasks.delete(key);
  }
  texts.clear(); // Tasks still refer to the texts that they need.
  most = Math.max(crowd, 2 * cluster.tasks.size);
}

/** Returns the last status of a task, or the first terminal one. @param {any[]} statuses */
const lastNews = (statuses) => statuses.find(({state}) => isOver(state)) ?? statuses.at(-1);

/** @param {any} task in the format of events */
export function putTask(task) {
  const last = lastNews(task.statuses ?? []);
  keepTask({
    id: task.task_id.value, framework: task.framework_id.value, agent: task.agent_id.value, executor: task.executor_id?.value ?? '', name: task.name,
    state: task.state, healthy: last?.healthy, time: last?.timestamp, message: last?.message, explained: isOver(last?.state ?? ''), ...amounts(task.resources),
  });
}

/** @param {string} [pid] */
const address = (pid = '') => pid.replace(/^.*@(.*):\d+$/, '$1');

/** The attribute of an agent with the name of its host. */
const nameAttribute = 'troupe.name';

/** @param {any} agent in the format of GET_AGENTS */
function putAgent({agent_info: info, active, deactivated, drain_info: drain, pid, registered_time, ...agent}) {
  const host = info.attributes?.find((/** @type {any} */ {name}) => name === nameAttribute)?.text?.value ?? info.hostname;
  cluster.agents.set(info.id.value, {
    id: info.id.value, host, hostname: info.hostname, ip: address(pid), port: info.port, active, deactivated, drain, registered: registered_time && registered_time.nanoseconds / 1e9,
    total: amounts(agent.total_resources), used: amounts(agent.allocated_resources), offered: amounts(agent.offered_resources),
  });
}

/** @param {any} framework */
export const putFramework = (framework) => cluster.frameworks.set(framework.framework_info.id.value, framework);

/** Handlers for the lines of /state-rows, by their first value. @type {Record<string, (...row: any[]) => void>} */
const rows = {
  framework: (framework, completed) => putFramework({...framework, completed}),
  agent: (id, hostname, port, pid, active, deactivated, drain, registered, ...sums) => cluster.agents.set(id, {
    id, host: sums[12] ?? hostname, hostname, ip: address(pid), port, active, deactivated, drain: drain ?? undefined, registered: registered || undefined,
    total: columns(sums, 0), used: columns(sums, 4), offered: columns(sums, 8),
  }),
  lost: (id, host) => cluster.lost.set(id, host),
  task: (framework, id, name, agent, executor, state, healthy, time, message, cpus, gpus, mem, disk) => keepTask({
    id, framework, agent, executor, name, state, healthy: healthy ?? undefined, time: time || undefined, message, explained: isOver(state), cpus, gpus, mem, disk,
  }),
};
/** @param {number[]} sums @param {number} from @returns {Amounts} */
const columns = (sums, from) => ({cpus: sums[from], gpus: sums[from + 1], mem: sums[from + 2], disk: sums[from + 3]});

/** @type {Record<string, (event: any) => void>} */
const events = {
  TASK_ADDED({task_added}) {
    putTask(task_added.task);
    forgetTasks();
  },
  TASK_UPDATED({task_updated: {framework_id, status, state}}) {
    const task = cluster.tasks.get(taskKey(framework_id.value, status.task_id.value));
    if (!task || task.explained && isOver(status.state)) return;
    Object.assign(task, {state, healthy: status.healthy, time: status.timestamp, message: status.message && once(status.message), explained: isOver(status.state)});
  },
  AGENT_ADDED: ({agent_added: {agent}}) => putAgent(agent),
  AGENT_REMOVED({agent_removed: {agent_id: {value: id}}}) {
    cluster.lost.set(id, cluster.agents.get(id)?.host ?? id);
    cluster.agents.delete(id);
  },
  FRAMEWORK_ADDED: ({framework_added}) => putFramework(framework_added.framework),
  FRAMEWORK_UPDATED: ({framework_updated}) => putFramework(framework_updated.framework),
  FRAMEWORK_REMOVED({framework_removed: {framework_info}}) {
    putFramework({...cluster.frameworks.get(framework_info.id.value), framework_info, active: false, connected: false, completed: true});
  },
};

/**
 * Sends a request to the leading master. Other masters redirect the browser.
 * @param {string} path @param {RequestInit} init @returns {Promise<Response>}
 */
async function askLeader(path, init) {
  const response = await request(path, {redirect: 'manual', ...init});
  if (response.type !== 'opaqueredirect') return response;
  await joinLeader();
  location.assign(at(`/redirect${location.hash}`));
  return new Promise(() => {});
}

/**
 * Calls the operator API.
 * @param {any} call @param {AbortSignal} [signal] @param {Record<string, string>} [headers]
 */
export const call = (call, signal, headers = {}) => askLeader('/api/v1', {
  method: 'POST', signal, body: JSON.stringify(call), headers: {...asJSON, ...headers},
});

/** Reads the agents again, because the stream doesn't contain their used and offered resources. */
export async function readAgents() {
  const {get_agents: {agents = []}} = await (await call({type: 'GET_AGENTS'})).json();
  cluster.agents.clear();
  agents.forEach(putAgent);
}

/** Returns the complete data of an agent; undefined if it is not registered. The stream doesn't contain unreachable agents. @param {string} id @returns {Promise<any>} */
export async function readAgent(id) {
  const {slaves: [agent]} = await read(`/slaves?${new URLSearchParams({slave_id: id})}`);
  if (!agent) cluster.agents.delete(id);
  else cluster.agents.set(id, {
    id, host: String(agent.attributes?.[nameAttribute] ?? agent.hostname), hostname: agent.hostname,
    ip: address(agent.pid), port: agent.port, active: agent.active, deactivated: agent.deactivated, drain: agent.drain_info,
    registered: agent.registered_time, total: amountsOf(agent.resources), used: amountsOf(agent.used_resources), offered: amountsOf(agent.offered_resources),
  });
  return agent;
}

/** Returns the complete data of a task. @param {string} framework @param {string} id @returns {Promise<any>} */
export const readTask = async (framework, id) => (await read(`/tasks?${new URLSearchParams({framework_id: framework, task_id: id})}`)).tasks[0];

/** Reads the newest tasks, up to one hundred, which can be shown while the others are being read. @param {AbortSignal} signal */
async function readNewest(signal) {
  const {tasks} = await (await askLeader('/tasks', {signal})).json();
  if (cluster.known) return;
  cluster.newest = tasks.map((/** @type {any} */ task) => ({
    id: task.id, framework: task.framework_id, agent: task.slave_id, executor: task.executor_id, name: task.name, state: task.state,
    healthy: lastNews(task.statuses ?? [])?.healthy, time: lastNews(task.statuses ?? [])?.timestamp, ...amountsOf(task.resources),
  }));
}

/** Returns the number of running tasks, the name of one, and their resources, by framework or agent. @param {'framework'|'agent'} whose @returns {Map<string, {tasks: number, example: string} & Amounts>} */
export function usage(whose) {
  /** @type {Map<string, {tasks: number, example: string} & Amounts>} */
  const sums = new Map();
  for (const task of cluster.tasks.values()) {
    if (isOver(task.state)) continue;
    let sum = sums.get(task[whose]);
    if (!sum) sums.set(task[whose], sum = {tasks: 0, example: task.name, ...amounts()});
    sum.tasks++;
    sum.cpus += task.cpus;
    sum.gpus += task.gpus;
    sum.mem += task.mem;
    sum.disk += task.disk;
  }
  return sums;
}

function forget() {
  cluster.known = false;
  for (const known of [cluster.tasks, cluster.agents, cluster.lost, cluster.frameworks, texts]) known.clear();
}

/**
 * Reads the state, and returns the position in the stream where later events start.
 * @param {AbortSignal} signal @param {() => void} changed
 */
async function readState(signal, changed) {
  forget();
  // These are read first, so they don't have to wait for the others. The next request reports an error of the master.
  await readNewest(signal).then(changed, () => {});
  const response = await askLeader('/state-rows', {signal});
  await lines(response.body, (some) => {
    for (const [kind, ...row] of some) rows[kind]?.(...row);
    changed();
  });
  cluster.known = true;
  cluster.newest = [];
  most = Math.max(crowd, 2 * cluster.tasks.size);
  return response.headers.get('Troupe-Next-Event') ?? '';
}

const lost = 'The master is not responding. Running tasks continue.';

/** Returns when the page is visible. */
async function visible() {
  while (globalThis.document?.hidden) await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, {once: true}));
}

/**
 * Receives all changes of the cluster, and subscribes again whenever the stream ends. Hidden pages have no stream: browsers
 * open six connections to a server for all tabs together, and for pages that they keep for the back button.
 * @param {() => void} changed is called after every change
 */
export async function follow(changed) {
  /** The position for a new subscription: the master's ID and the number of the next event. */
  let [master, next] = ['', 0];
  for (let pause = 1000; ;) {
    const silence = new AbortController();
    let [heard, shown, left] = [Date.now(), 0, false];
    const leave = () => {
      if (!globalThis.document?.hidden) return;
      left = true;
      silence.abort(new Error(''));
    };
    const watch = setInterval(() => {
      if (Date.now() - heard > 60_000) silence.abort(new Error('No data from the master for a minute.'));
    }, 5000);
    try {
      const hear = () => {
        heard = Date.now();
        if (heard - shown > 250) [shown] = [heard, changed()]; // More frequent updates of the page would only delay the rest.
      };
      if (!cluster.known) {
        const place = await readState(silence.signal, hear);
        changed(); // The next event may come much later.
        [master, next] = [place.split(':')[0], Number(place.split(':')[1])];
      }
      globalThis.document?.addEventListener('visibilitychange', leave, {signal: silence.signal});
      leave();
      const place = `${master}:${next}`;
      const response = await call({type: 'SUBSCRIBE'}, silence.signal, {'Troupe-Next-Event': place});
      if (response.headers.get('Troupe-Next-Event') !== place) { // The master no longer has these events, or it is a different one.
        cluster.known = false;
        silence.abort(new Error('')); // The page shows that it is connecting.
      }
      await records(response.body, (event) => {
        heard = Date.now();
        events[event.type]?.(event);
        if (event.type !== 'HEARTBEAT') next++;
        pause = 1000;
        [cluster.trouble, cluster.isDenied] = ['', false];
        changed();
      });
      cluster.trouble = 'The master closed the connection.';
    } catch (error) {
      cluster.isDenied = isDenial(error);
      if (cluster.isDenied) forget();
      cluster.trouble = silence.signal.aborted ? silence.signal.reason.message : error instanceof Refused ? error.message : lost;
    }
    clearInterval(watch);
    silence.abort();
    changed();
    if (!left) {
      await new Promise((resolve) => setTimeout(resolve, pause));
      pause = Math.min(2 * pause, 4000);
    }
    await visible();
  }
}

/** Returns the name that all tasks of an app or job share. The name of a member's task includes its number, so the shared name is taken from its ID. @param {Task} task */
export const commonName = ({id, name}) => /-\d/.test(name) && /^(.*)\.instance-[^.]*\._app\b/.exec(id)?.[1].split('_').reverse().join('.') || name;

/** Returns the instances of an app, or the runs of a job. @param {string} framework @param {string} name of the tasks, or their commonName */
export const tasksNamed = (framework, name) => [...cluster.tasks.values()].filter((task) => task.framework === framework && (task.name === name || commonName(task) === name));
