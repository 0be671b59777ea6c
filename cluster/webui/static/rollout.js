// The canaries, releases and runs of an app.

import {ask} from './dialog.js';
import {h} from './dom.js';
import {ago, seconds} from './format.js';
import {badge, button, outputLinks} from './parts.js';
import {send} from './request.js';
import {prose} from './prose.js';
import {table} from './table.js';

/**
 * @typedef {{id: string, appId: string, deploymentId: string, cmd: string, args?: string[], state: string, message: string, taskId: string, agentId: string,
 *   host: string, createdAt: string}} Run
 * @typedef {{abort?: {reason: string, timestamp: string}}} Rollout
 */

/** @param {string} id of a deployment */
export const promote = (id) => ask({
  title: 'Promote the canaries?', button: 'Promote', about: 'The update continues, and replaces all old instances.',
  act: () => send('POST', `/v2/deployments/${encodeURIComponent(id)}/promote`),
});

/** @param {string} deployment its ID */
export const cancel = (deployment) => send('POST', '/v2/operations?minRunningTime=10s', {kind: 'rollback', deployment});

/** @param {string} id */
const abort = (id) => ask({
  title: 'Abort the deployment?', button: 'Abort', danger: true, about: 'The canaries stop, and all apps of the deployment get their previous definitions back.',
  act: () => cancel(id),
});

/** The buttons of a deployment that tries canaries; null for others. @param {any} deployment */
export const canaryButtons = ({id, currentActions}) => currentActions[0]?.action !== 'CanaryApplication' ? null :
  [button('Promote…', () => promote(id)), button('Abort…', () => abort(id), true)];

/** The marks of an instance. @param {{canary?: boolean, leaving?: boolean}} task */
export const marks = ({canary, leaving}) => [canary && [' ', badge('canary', 'warn')], leaving && [' ', badge('leaving', 'warn')]];

/** @type {Record<string, string>} */
const runKinds = {succeeded: 'good', failed: 'bad'};

/** @param {Run[]} runs oldest first @param {string} framework @param {() => void} changed */
export const runTable = (runs, framework, changed) => runs.length > 0 && table({
  title: 'Releases and one-off commands', rows: [...runs].reverse(), first: 5, changed, empty: '',
  columns: [
    {title: 'Command', cell: (run) => h('code', null, run.cmd || run.args?.join(' ') || 'that of the image')},
    {title: 'Kind', cell: (run) => run.deploymentId ? 'release' : 'one-off'},
    {title: 'State', cell: (run) => [badge(run.state, runKinds[run.state] ?? 'warn'), run.state !== 'succeeded' && prose(` ${run.message}`)]},
    {title: 'Created', cell: (run) => ago(seconds(run.createdAt))},
    {title: 'Output', cell: (run) => run.taskId && outputLinks(framework, run.agentId, run.taskId)},
  ],
});
