// The list of running deployments.

import {withoutFacts} from './appforms.js';
import {plan} from './changes.js';
import {ask, later} from './dialog.js';
import {h} from './dom.js';
import {ago, seconds} from './format.js';
import {appPath, marathon} from './marathonstate.js';
import {breakable, button, heading, link} from './parts.js';
import {idOf, readQueue, waiting} from './queue.js';
import {read, send} from './request.js';
import {canaryButtons} from './rollout.js';
import {mayChange} from './rights.js';
import {table} from './table.js';
import {volumeWarning} from './volumes.js';

/** Descriptions of the actions in /v2/deployments. @type {Record<string, string>} */
const actions = {
  StartApplication: 'start', StopApplication: 'stop', ScaleApplication: 'scale', RestartApplication: 'replace instances of', StartPod: 'start', StopPod: 'stop', ScalePod: 'scale', RestartPod: 'replace instances of',
  ReleaseApplication: 'run the release of', CanaryApplication: 'try canaries of',
};

/** Describes what a rollback changes. @param {string[]} apps */
const planned = (apps) => Promise.all(apps.slice(0, 5).map(async (id) => {
  const {definitions: [now, before]} = await read(`${appPath(id)}/versions?embed=definitions`);
  return h('div', null, h('h3', null, id), before ? await plan(withoutFacts(before)) : [h('p', null, 'The app is new, and is removed.'), volumeWarning([now])]);
}));

/** @param {any} deployment */
const rollBack = ({id, affectedApps}) => ask({
  title: 'Roll back the deployment?', button: 'Roll back', wide: true, about: 'A new deployment restores the previous versions of the apps.', fields: later(planned(affectedApps)),
  act: () => send('DELETE', `/v2/deployments/${encodeURIComponent(id)}`),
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
    {title: 'Started', wide: true, cell: ({version}) => ago(seconds(version))},
    {title: 'Change', cell: (deployment) => [...deployment.affectedApps, ...deployment.affectedPods].every(mayChange) && h('span', {class: 'actions'}, canaryButtons(deployment) ?? [button('Roll back…', () => rollBack(deployment)), button('Stop…', () => stop(deployment), true)])},
  ],
});

/** @param {string} id */
const appLink = (id) => link(`#/apps${id.split('/').map(encodeURIComponent).join('/')}`, breakable(id));

/** Pods have no page of their own, but are in the list of apps. @param {string} id */
const podLink = (id) => link('#/apps', breakable(id));

/** The launch queue. @type {any[]} */
let queue = [];

/** @type {import('./shell.js').Page} */
export const deploymentList = {
  title: 'Deployments',
  async read() {
    queue = await readQueue();
  },
  show(changed) {
    const affected = marathon.deployments.flatMap(({affectedApps, affectedPods}) => [...affectedApps, ...affectedPods]);
    return [
      heading('Deployments'), deploymentTable(marathon.deployments, changed),
      queue.filter((item) => affected.includes(idOf(item))).map((item) => waiting(item, item.pod ? podLink(idOf(item)) : appLink(idOf(item)))),
    ];
  },
};
