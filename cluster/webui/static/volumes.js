// Named volumes, and the volumes that are deleted with their apps.

import {field} from './dialog.js';
import {h} from './dom.js';
import {ago, bytes, capital, megabytes, seconds} from './format.js';
import {badge, breakable, heading, link, notice} from './parts.js';
import {read} from './request.js';
import {readUsage, snapshotButtons} from './snapshots.js';
import {table} from './table.js';

/** @typedef {import('./marathonstate.js').App} App */
/**
 * @typedef {{id: string, name: string, state: string, available: boolean, host: string, agentId: string, persistenceId: string, size: number, apps: string[],
 *   createdAt: string, problem: string} & import('./snapshots.js').Usage} Volume
 */

/** @type {Record<string, string>} */
const kinds = {ready: 'good', unavailable: 'bad', replaced: 'over'};

/** @returns {Promise<Volume[]>} */
async function readAll() {
  const [{volumes}, usageOf] = await Promise.all([read('/v2/volumes'), readUsage()]);
  return volumes.map((/** @type {Volume} */ volume) => ({...volume, ...usageOf(volume)}));
}

/** The persistent volumes in a definition. @param {App} app @returns {any[]} */
const persistent = (app) => app.container?.volumes?.filter((/** @type {any} */ volume) => volume.persistent) ?? [];

/** Returns the named volumes of an app. @param {App} app */
export const readVolumes = async (app) => persistent(app).some((volume) => volume.persistent.name) ? (await readAll()).filter(({apps}) => apps.includes(app.id)) : [];

/** Shows volumes and their problems. @param {string} title @param {Volume[]} rows @param {() => void} changed */
export const volumeTable = (title, rows, changed) => [
  rows.filter(({problem}) => problem).map(({problem}) => notice(`${capital(problem)}.`.split('`').map((part, i) => i % 2 ? h('code', null, part) : part))),
  table({
    title, rows, changed, stacked: true, text: ({id, host, state}) => `${id} ${host} ${state}`,
    empty: 'No named volumes. An app gets one with “troupe app run --volume”, or with a name in its persistent volume.',
    columns: [
      {title: 'Volume', cell: ({id}) => breakable(id), by: ({id}) => id},
      {title: 'State', cell: ({state}) => badge(state, kinds[state] ?? 'warn'), by: ({state}) => state},
      {title: 'Host', cell: ({host}) => host || '–', by: ({host}) => host},
      {title: 'Used', number: true, cell: ({used}) => used !== undefined && bytes(used), by: ({used}) => used ?? -1},
      {title: 'Size', number: true, cell: ({size}) => size ? megabytes(size) : 'no limit', by: ({size}) => size},
      {title: 'Apps', cell: ({apps}) => apps.length ? apps.map((id, i) => [i > 0 && ', ', link(`#/apps${id}`, breakable(id))]) : '–'},
      {title: 'Created', cell: ({createdAt}) => ago(seconds(createdAt)), by: ({createdAt}) => createdAt},
      {title: 'Last snapshot', cell: ({setUp, last}) => setUp && ago(last), by: ({last}) => last ?? 0},
      {title: 'Change', cell: snapshotButtons},
    ],
  }),
];

/** @type {Volume[]} */
let all = [];

/** @type {import('./shell.js').Page} */
export const volumeList = {
  title: 'Volumes',
  async read() {
    all = await readAll();
  },
  show: (changed) => [heading('Volumes'), volumeTable('Named volumes', all, changed)],
};

/**
 * Returns the fields of a dialog that deletes apps and pods. Their volumes without a name need their own confirmation.
 * @param {App[]} apps @param {any[]} [pods] their definitions
 */
export function volumeWarning(apps, pods = []) {
  const lost = [
    ...apps.flatMap((app) => persistent(app).filter((volume) => !volume.persistent.name).map((volume) => `${volume.containerPath} of ${app.id}`)),
    ...pods.flatMap((pod) => (pod.volumes ?? []).filter((/** @type {any} */ volume) => volume.persistent).map((/** @type {any} */ volume) => `${volume.name} of ${pod.id}`)),
  ];
  return [
    apps.some((app) => persistent(app).some((volume) => volume.persistent.name)) && h('p', null, 'Named volumes and their data are kept.'),
    lost.length > 0 && field('volumes', `I understand that these volumes and their data are deleted: ${lost.join(', ')}`, {type: 'checkbox', required: true}),
  ];
}
