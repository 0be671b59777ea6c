// The state of Marathon: the initial apps and deployments, and the changes from the event stream.

import {at, escaped, isDenial, read} from './request.js';
import {noteLevels} from './rights.js';

/**
 * @typedef {{id: string, state?: string, diagnosis?: import('./reasons.js').Diagnosis,
 *   instances: number, cpus: number, mem: number, disk: number, gpus: number, cmd?: string, container?: any,
 *   labels?: Record<string, string>,
 *   env?: any, secrets?: Record<string, {source: string}>, healthChecks?: any[], portDefinitions?: {port: number}[], version: string, versionInfo?: {lastConfigChangeAt: string}, tasks?: any[], deployments: {id: string}[], lastTaskFailure?: any,
 *   tasksRunning: number, tasksStaged: number, tasksHealthy: number, tasksUnhealthy: number, members?: number, primary?: string, confined?: boolean,
 *   everyAgent?: boolean, autoscale?: any, release?: {cmd?: string, args?: string[]}}} App
 */

export const marathon = {
  /** @type {Map<string, App>} by id */
  apps: new Map(),
  /** @type {any[]} */
  deployments: [],
  /** The name of the cluster, if it has one. @type {string|undefined} */
  cluster: undefined,
  known: false,
  trouble: '',
};

/** Returns the first reason with a code that keeps an app from working. @param {App} app @param {string} code */
const obstacle = ({diagnosis}, code) => diagnosis?.reasons.find((reason) => reason.blocking && reason.code === code);

/** Whether an app doesn't work because its instances fail. @param {App} app */
export const hasFailed = (app) => !!obstacle(app, 'failed');

/** The states that Marathon reports with their colors, from the worst to the best. @type {Record<string, string>} */
export const appStates = {
  down: 'bad', failing: 'bad', unhealthy: 'bad', 'update failed': 'bad', waiting: 'warn', deploying: 'warn', running: 'good', finished: 'over', sleeping: 'over', idle: 'over', suspended: 'over', unknown: 'over',
};

/** The original Marathon reports no state. @param {{state?: string}} app @returns {[string, string]} */
export const stateOf = ({state = 'unknown'}) => [state, appStates[state] ?? 'warn'];

/** Returns the ID of the task that explains why an app doesn't work. @param {App} app */
export const failingTask = (app) => (obstacle(app, 'failed') ?? obstacle(app, 'unhealthy'))?.taskId;

/** Returns the name of an app's tasks. @param {string} id */
export const taskName = (id) => id.split('/').filter(Boolean).reverse().join('.');

/** The maximum number of changed apps that are read individually. */
const few = 20;

/** @param {string} id of an app, which has slashes */
export const appPath = (id) => `/v2/apps${escaped(id)}`;

async function readAll() {
  const [{apps}, deployments, {cluster, levels}] = await Promise.all([
    read('/v2/apps?embed=apps.lastTaskFailure&embed=state&embed=diagnosis'), read('/v2/deployments'), read('/v2/info')]);
  noteLevels(levels);
  marathon.cluster = cluster;
  marathon.apps = new Map(apps.map((/** @type {App} */ app) => {
    const {tasks} = marathon.apps.get(app.id) ?? {}; // These are only returned for a single app.
    return [app.id, {...app, tasks}];
  }));
  marathon.deployments = deployments;
  marathon.known = true;
}

/** @param {Set<string>} ids */
async function readSome(ids) {
  if (ids.size > few) return readAll();
  marathon.deployments = await read('/v2/deployments');
  await Promise.all([...ids].map(async (id) => {
    try {
      marathon.apps.set(id, (await read(`${appPath(id)}?embed=state&embed=diagnosis`)).app);
    } catch (error) {
      if (/** @type {any} */ (error).status !== 404) throw error;
      marathon.apps.delete(id);
    }
  }));
}

/** Returns the IDs of the apps that an event affects. @param {any} event @returns {string[]} */
const appsOf = (event) => event.appId ? [event.appId] : event.plan?.affectedApps ?? event.plan?.steps?.flatMap((/** @type {any} */ step) =>
  step.actions.map((/** @type {any} */ action) => action.app)) ?? (event.appDefinition ? [event.appDefinition.id] : []);

const kinds = ['status_update_event', 'app_terminated_event', 'api_post_event', 'health_status_changed_event', 'failed_health_check_event',
  'app_resized_event', 'instance_leaving_event',
  'deployment_info', 'deployment_success', 'deployment_failed', 'deployment_step_success', 'deployment_step_failure', 'group_change_success'];

/** Stops the current subscription. */
let stop = () => {};
let watched = false;

/** Starts or stops receiving changes. @param {boolean} on @param {() => void} changed is called after every change */
export function watch(on, changed) {
  if (on === watched) return;
  watched = on;
  if (!on && !document.hidden) marathon.known = false; // The user has left its pages.
  stop();
  stop = on ? follow(changed) : () => {};
}

/** Receives all changes until the returned function is called. @param {() => void} changed is called after every change */
export function follow(changed) {
  let stopped = false;
  /** @type {EventSource|undefined} */
  let events;
  /** @type {Set<string>} */
  let dirty = new Set();
  let reading = false;
  let all = true;
  const update = async () => {
    if (reading) return;
    reading = true;
    while (!stopped && (all || dirty.size > 0)) {
      const [some, whole] = [dirty, all];
      [dirty, all] = [new Set(), false];
      try {
        await (whole ? readAll() : readSome(some));
        marathon.trouble = '';
      } catch (error) {
        all = true;
        if (isDenial(error)) marathon.known = false;
        marathon.trouble = /** @type {Error} */ (error).message;
      }
      changed();
      await new Promise((resolve) => setTimeout(resolve, marathon.trouble ? 2000 : 300)); // Several events often arrive at the same time.
    }
    reading = false;
  };
  const listen = () => {
    if (stopped) return;
    const stream = events = new EventSource(at(`/v2/events?${new URLSearchParams(kinds.map((kind) => ['event_type', kind]))}`));
    stream.onopen = () => {
      all = true;
      update();
    };
    stream.onerror = async () => {
      all = true;
      update(); // A stream doesn't tell why it has failed.
      if (stream.readyState !== EventSource.CLOSED) return; // The browser reconnects automatically, except after a response that is not a stream.
      // A standby instance redirects to the leader, which may reject requests from this page's origin.
      const leader = await read('/v2/leader').then((answer) => answer.leader, () => '');
      const proxied = at('/v2/leader') !== `${location.origin}/v2/leader`; // The leader's own address would bypass the proxy.
      if (leader && leader !== location.host && !proxied) location.assign(`//${leader}/${location.hash}`);
      else setTimeout(listen, 2000);
    };
    for (const kind of kinds) {
      stream.addEventListener(kind, (message) => {
        for (const id of appsOf(JSON.parse(message.data))) dirty.add(id);
        if (kind.startsWith('deployment') || kind.startsWith('group')) all ||= dirty.size === 0;
        update();
      });
    }
  };
  const recheck = setInterval(() => { // Marathon sends no event when an app stops failing.
    for (const {id, state} of marathon.apps.values()) if (state === 'failing') dirty.add(id);
    update();
  }, 5000);
  listen();
  update();
  return () => {
    stopped = true;
    clearInterval(recheck);
    events?.close();
  };
}
