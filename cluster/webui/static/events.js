// The recent events of an app, from its versions and runs, and from the tasks that the master still knows.

import {tasksNamed} from './cluster.js';
import {h} from './dom.js';
import {ago, isOver, seconds, stateKind, stateName} from './format.js';
import {badge, instanceLink} from './parts.js';
import {table} from './table.js';
import {hostOf} from './tasks.js';

/** @typedef {{at: number|undefined, what: string, kind: string, details: () => any}} AppEvent at: in seconds since 1970 */

/** The master only reports the last change of each task. @param {import('./cluster.js').Task} task @returns {AppEvent} */
const ofTask = ({id, framework, agent, state, time, message, healthy}) => ({
  at: time, ...healthy === false && !isOver(state) ? {what: 'unhealthy', kind: 'bad'} : {what: stateName(state), kind: stateKind(state)},
  details: () => ['Instance ', instanceLink(framework, id), hostOf(agent) && ` on ${hostOf(agent)}`, stateKind(state) !== 'good' && message && [': ', h('bdi', null, message)]],
});

/** @param {import('./rollout.js').Run} run @returns {AppEvent} */
const ofRun = ({createdAt, deploymentId, host}) => ({
  at: seconds(createdAt), what: deploymentId ? 'release' : 'command', kind: 'over', details: () => `${deploymentId ? 'Release' : 'One-off command'} started${host ? ` on ${host}` : ''}`,
});

/**
 * @param {{framework: string, name: string, versions: string[], authors?: Record<string, string>, runs: import('./rollout.js').Run[], abort?: {reason: string, timestamp: string}}} app
 * name: of its tasks; versions: the newest first
 * @param {() => void} changed
 */
export function eventTable({framework, name, versions, authors, runs, abort}, changed) {
  const ofRuns = new Set(runs.map(({taskId}) => taskId));
  /** @type {AppEvent[]} */
  const rows = [
    ...tasksNamed(framework, name).filter((task) => task.time && !ofRuns.has(task.id)).map(ofTask),
    ...runs.map(ofRun),
    ...versions.map((version, i) => ({at: seconds(version), what: 'deployment', kind: 'over',
      details: () => `${i === versions.length - 1 ? 'First' : 'New'} version${authors?.[version] ? ` by ${authors[version]}` : ''}`})),
    ...abort ? [{at: seconds(abort.timestamp), what: 'aborted', kind: 'bad', details: () => h('bdi', null, abort.reason)}] : [],
  ];
  return table({
    title: 'Events', rows: rows.sort((a, b) => (b.at ?? 0) - (a.at ?? 0)), first: 8, changed,
    columns: [{title: 'Time', cell: ({at}) => ago(at)}, {title: 'Event', cell: ({what, kind}) => badge(what, kind)}, {title: 'Details', cell: ({details}) => details()}],
  });
}
