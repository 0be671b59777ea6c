// Releases, canaries, aborted deployments and runs of an app.

import {ask} from './dialog.js';
import {h} from './dom.js';
import {ago, number, seconds} from './format.js';
import {badge, button, notice, outputLinks} from './parts.js';
import {send} from './request.js';
import {table} from './table.js';

/**
 * @typedef {{id: string, appId: string, deploymentId: string, cmd: string, args?: string[], state: string, message: string, taskId: string, agentId: string,
 *   host: string, createdAt: string}} Run
 * @typedef {{releases?: Run[], canaries?: {appId: string, instances: number, ready: number, traffic?: any[]}[],
 *   promotionAt?: string, abort?: {reason: string, timestamp: string}, phase?: string, reason?: string, held?: {count: number}[]}} Rollout
 */

/** @param {string} id of a deployment */
const promote = (id) => ask({
  title: 'Promote the canaries?', button: 'Promote', about: 'The update continues, and replaces all old instances.',
  act: () => send('POST', `/v2/deployments/${encodeURIComponent(id)}/promote`),
});

/** @param {string} id of a deployment */
const abort = (id) => ask({
  title: 'Abort the deployment?', button: 'Abort', danger: true, about: 'The canaries stop, and all apps of the deployment get their previous definitions back.',
  act: () => send('DELETE', `/v2/deployments/${encodeURIComponent(id)}`),
});

/** The buttons of a deployment that tries canaries; null for others. @param {any} deployment */
export const canaryButtons = ({id, currentActions}) => currentActions[0]?.action !== 'CanaryApplication' ? null :
  [button('Promote…', () => promote(id)), button('Abort…', () => abort(id), true)];

/** @type {Record<string, string>} */
const reasons = {CRASHED: 'New instances keep failing.', NOT_READY: 'A new instance wasn\'t ready in time.', NO_IMAGE: 'Its image can\'t be pulled.'};

/** Describes what the deployment of an app waits for, or why it has failed. @param {Rollout} rollout */
export const gates = ({releases = [], canaries = [], promotionAt, abort: aborted, phase, reason = '', held = []}) => [
  (phase === 'FAILED' || phase === 'STALLED') && notice(h('strong', null, `The rollout has ${phase.toLowerCase()}. `), reasons[reason] ?? '',
    held.length > 0 && ` The former version stays in ${number(held.reduce((sum, {count}) => sum + count, 0))} of the instances.`),
  aborted && notice(h('strong', null, 'The last deployment was aborted '), ago(seconds(aborted.timestamp)), `: ${aborted.reason}`),
  releases.map(({appId, state, message, host}) => h('p', {class: 'notice hint'}, badge('release', 'warn'), ` The release of ${appId} is ${state}${host ? ` on ${host}.` : `: ${message}.`}`)),
  canaries.map(({appId, instances, ready, traffic = []}) => h('p', {class: 'notice hint'}, badge('canary', 'warn'), ` ${number(ready)} of ${number(instances)} canaries of ${appId} ready. `,
    promotionAt ? `They are promoted at ${new Date(promotionAt).toLocaleTimeString()}.` : 'No old instance stops before they are promoted.', traffic.map(trafficLine))),
];

/** The requests that a version has got since the canaries have been ready. @param {any} traffic */
const trafficLine = ({version, canary, requests = 0, errors = 0, medianMillis, p95Millis}) => [h('br', null), h('strong', null, canary ? 'Canary: ' : `Version ${version}: `),
  requests ? `${number(requests)} requests, ${number(errors)} errors (${(100 * errors / requests).toFixed(1)}%), median ${number(medianMillis)} ms, 95% within ${number(p95Millis)} ms` : 'no requests'];

/** The marks of an instance. @param {{canary?: boolean, leaving?: boolean}} task */
export const marks = ({canary, leaving}) => [canary && [' ', badge('canary', 'warn')], leaving && [' ', badge('leaving', 'warn')]];

/** @type {Record<string, string>} */
const runKinds = {succeeded: 'good', failed: 'bad'};

/** @param {Run[]} runs oldest first @param {string} framework @param {() => void} changed */
export const runTable = (runs, framework, changed) => runs.length > 0 && table({
  title: 'Releases and one-off commands', rows: [...runs].reverse(), first: 5, changed, empty: '',
  columns: [
    {title: 'Command', cell: (run) => h('code', null, run.cmd || run.args?.join(' ') || 'that of the image')},
    {title: 'Kind', wide: true, cell: (run) => run.deploymentId ? 'release' : 'one-off'},
    {title: 'State', cell: (run) => [badge(run.state, runKinds[run.state] ?? 'warn'), run.state !== 'succeeded' && ` ${run.message}`]},
    {title: 'Created', wide: true, cell: (run) => ago(seconds(run.createdAt))},
    {title: 'Output', cell: (run) => run.taskId && outputLinks(framework, run.agentId, run.taskId)},
  ],
});
