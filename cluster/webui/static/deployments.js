// The list of running deployments.

import {withoutFacts} from './appforms.js';
import {plan} from './changes.js';
import {ask, later} from './dialog.js';
import {h} from './dom.js';
import {ago, seconds} from './format.js';
import {appPath, marathon} from './marathonstate.js';
import {breakable, button, heading, link} from './parts.js';
import {obstaclesIn, reasonList} from './reasons.js';
import {ifAbsent, read, send} from './request.js';
import {canaryButtons, cancel} from './rollout.js';
import {mayChange} from './rights.js';
import {table} from './table.js';

/** Descriptions of the actions in /v2/deployments. @type {Record<string, string>} */
const actions = {
  StartApplication: 'start', StopApplication: 'stop', ScaleApplication: 'scale', RestartApplication: 'replace instances of', StartPod: 'start', StopPod: 'stop', ScalePod: 'scale', RestartPod: 'replace instances of',
  ReleaseApplication: 'run the release of', CanaryApplication: 'try canaries of',
};

/** Describes what Marathon would restore. @param {string} deployment its ID */
async function planned(deployment) {
  const {parts: [{targets}]} = await (await send('POST', '/v2/operations', {kind: 'rollback', deployment, dryRun: true})).json();
  return Promise.all(targets.slice(0, 5).map(async (/** @type {any} */ {id, pod, goal, restoredVersion}) => h('div', null, h('h3', null, id),
    restoredVersion && !pod ? await plan(withoutFacts(await read(`${appPath(id)}/versions/${restoredVersion}`))) :
      h('p', null, goal === 'REMOVED' ? 'It is new, and is deleted.' : 'It returns as it was.'))));
}

/** @param {any} deployment */
export const rollBack = ({id}) => ask({
  title: 'Undo the deployment?', button: 'Undo', wide: true, about: 'A new deployment restores the previous versions of the apps.', fields: later(planned(id)),
  act: () => cancel(id),
});

/** @param {any} deployment */
const stop = ({id}) => ask({
  title: 'Stop the deployment?', button: 'Stop', danger: true, about: 'The apps stay in their current state, possibly with instances of both versions.',
  act: () => send('DELETE', `/v2/deployments/${encodeURIComponent(id)}?force=true`),
});

/** @param {any[]} rows @param {() => void} changed */
export const deploymentTable = (rows, changed) => table({
  title: 'Running deployments', rows, changed, empty: 'No running deployments.',
  columns: [
    {title: 'Apps', cell: ({affectedApps, affectedPods}) => [...affectedApps.map(appLink), ...affectedPods.map(podLink)].map((id, i) => [i > 0 && ', ', id])},
    {title: 'Action', cell: ({currentActions}) => breakable(currentActions.map((/** @type {any} */ {action, app, pod}) => `${actions[action] ?? action} ${app ?? pod}`).join(', '))},
    {title: 'Step', cell: ({currentStep, totalSteps}) => h('span', {class: 'step'}, `${currentStep} of ${totalSteps}`, h('div', {class: 'bar', 'aria-hidden': 'true'}, h('progress', {class: 'offered', max: totalSteps, value: currentStep - 1})))},
    {title: 'Started', cell: ({version}) => ago(seconds(version))},
    {title: 'Change', cell: (deployment) => [...deployment.affectedApps, ...deployment.affectedPods].every(mayChange) && h('span', {class: 'actions'}, canaryButtons(deployment) ?? [button('Undo…', () => rollBack(deployment)), button('Stop…', () => stop(deployment), true)])},
  ],
});

/** @param {string} id */
const appLink = (id) => link(appPath(id).replace('/v2', '#'), breakable(id));

/** Pods have no page of their own, but are in the list of apps. @param {string} id */
const podLink = (id) => link('#/apps', breakable(id));

/** Limits the requests for reasons. */
const explained = 20;

/** @param {any} deployment @returns {string[]} */
const statusPaths = ({affectedApps, affectedPods}) => [...affectedApps.map(appPath),
  ...affectedPods.map((/** @type {string} */ id) => `${appPath(id).replace('apps', 'pods')}::status`)];

/** The responses for deploying apps and pods, by their paths. @type {Map<string, any>} */
let statuses = new Map();

/** Shows what the deployment of an app or a pod waits for. @param {any} status */
function obstacles(status) {
  const diagnosis = (status?.app ?? status)?.diagnosis;
  return diagnosis && reasonList(obstaclesIn(diagnosis.reasons),
    [(status.app ? appLink : podLink)(diagnosis.id), `: ${diagnosis.summary}`]);
}

/** @type {Page} */
export const deploymentList = {
  title: 'Deployments',
  async read() {
    const paths = (await read('/v2/deployments')).flatMap(statusPaths).slice(0, explained);
    const readOne = async (/** @type {string} */ path) => [path, await read(`${path}?embed=diagnosis`).catch(ifAbsent(null))]; // It may be deleted.
    statuses = new Map(await Promise.all(paths.map(readOne)));
  },
  show: (changed) => [heading('Deployments'), deploymentTable(marathon.deployments, changed),
    marathon.deployments.flatMap(statusPaths).map((path) => obstacles(statuses.get(path)))],
};
