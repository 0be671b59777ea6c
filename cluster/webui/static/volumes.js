// Named volumes, and the volumes that are deleted with their apps.

import {hostName} from './cluster.js';
import {h} from './dom.js';
import {ago, bytes, capital, megabytes, seconds} from './format.js';
import {badge, breakable, button, heading, link, loading, missing, notice} from './parts.js';
import {prose} from './prose.js';
import {read} from './request.js';
import {mayAnywhere} from './rights.js';
import {backupProblem, readBackups, repositoryButtons, restoreNotices, snapshotTable, volumeButtons, volumeLink} from './snapshots.js';
import {table} from './table.js';
import {createVolume} from './volumeforms.js';

/** @typedef {import('./marathonstate.js').App} App */
/**
 * @typedef {{id: string, name: string, state: string, available: boolean, host: string, agentId: string, persistenceId: string, size: number, apps: string[],
 *   createdAt: string, problem: string, member?: number, memberName?: string} & import('./snapshots.js').Usage} Volume
 */

/** @type {Record<string, string>} */
const kinds = {ready: 'good', unavailable: 'bad', replaced: 'over'};

async function readAll() {
  const [{volumes}, backups] = await Promise.all([read('/v2/volumes'), readBackups()]);
  return {volumes: /** @type {Volume[]} */ (volumes.map((/** @type {Volume} */ volume) => ({...volume, ...backups.usageOf(volume)}))), backups};
}

/** The persistent volumes in a definition. @param {App} app @returns {any[]} */
const persistent = (app) => app.container?.volumes?.filter((/** @type {any} */ volume) => volume.persistent) ?? [];

/** Returns the named volumes of an app. @param {App} app */
export const readVolumes = async (app) => persistent(app).some((volume) => volume.persistent.name) ? (await readAll()).volumes.filter(({apps}) => apps.includes(app.id)) : [];

/** @param {Volume} volume */
const stateOfVolume = ({state}) => badge(state, kinds[state] ?? 'warn');

/** @param {Volume[]} volumes */
const volumeProblems = (volumes) => volumes.filter(({problem}) => problem).map(({problem}) => notice(prose(`${capital(problem)}.`)));

/** Describes a volume in one cell. @param {Volume} volume */
export const volumeSummary = (volume) => h('div', null, volumeLink(volume.name), volume.state !== 'ready' && [' ', stateOfVolume(volume)], h('small', {class: 'hits'},
  volume.used !== undefined && [bytes(volume.used), volume.setUp && ', '], volume.setUp && (volume.last ? ['snapshot ', ago(volume.last)] : 'no snapshot')));

/** @param {string} title @param {Volume[]} rows @param {() => void} changed */
export const volumeTable = (title, rows, changed) => table({
  title, rows, changed, text: ({id, host, state, apps}) => `${id} ${host} ${hostName(host)} ${state} ${apps.join(' ')}`,
  empty: 'No named volumes. An app gets one with “volumes” in its Compose file, or with the field “Volumes” of its form.',
  columns: [
    {title: 'Volume', cell: ({id, name}) => volumeLink(name, id), by: ({id}) => id},
    {title: 'State', cell: stateOfVolume, by: ({state}) => state},
    {title: 'Host', cell: ({host}) => hostName(host) || '–', by: ({host}) => hostName(host)},
    {title: 'Used', number: true, cell: ({used}) => used !== undefined && bytes(used), by: ({used}) => used ?? -1},
    {title: 'Size', number: true, cell: ({size}) => size ? megabytes(size) : 'no limit', by: ({size}) => size},
    {title: 'Apps', cell: ({apps, member}) => apps.length ? [apps.map((id, i) => [i > 0 && ', ', link(`#/apps${id}`, breakable(id))]), member !== undefined && `, member ${member}`] : '–'},
    {title: 'Created', cell: ({createdAt}) => ago(seconds(createdAt)), by: ({createdAt}) => createdAt},
    {title: 'Last snapshot', cell: ({setUp, last}) => setUp && ago(last), by: ({last}) => last ?? 0},
    {title: 'Change', cell: volumeButtons},
  ],
});

/** The page of all volumes, or of the generations of one, with their snapshots. @param {string} name empty: all @returns {Page} */
export function volumePage(name) {
  /** @type {Awaited<ReturnType<typeof readAll>>|undefined} */
  let all;
  return {
    title: name || 'Volumes',
    async read() {
      all = await readAll();
    },
    show(changed) {
      if (!all) return [heading(name ? `Volume ${name}` : 'Volumes'), loading()];
      const volumes = all.volumes.filter((volume) => !name || volume.name === name);
      const snapshots = all.backups.snapshots.filter(({volume}) => !name || volume === name);
      if (name && volumes.length + snapshots.length === 0) return missing('volume', name);
      const restores = all.backups.restores?.filter((restore) => !name || restore.volumes.some((volume) => volume.name === name)) ?? [];
      const isFilled = (/** @type {Volume} */ {id}) => restores.some((restore) => !restore.error && restore.volumes.some(({generation}) => generation === id));
      const current = volumes.find(({id}) => id === name);
      return [
        heading(name ? `Volume ${name}` : 'Volumes', current ? stateOfVolume(current) : name && volumes.length === 0 && badge('deleted', 'over'),
          !name && [mayAnywhere('deployer') && button('New volume…', createVolume), all.backups.settings && repositoryButtons()]),
        h('div', null, restoreNotices(restores), volumeProblems(volumes.filter((volume) => !isFilled(volume))), backupProblem(all.backups), current?.member !== undefined &&
          h('p', {class: 'empty'}, 'This volume belongs to a member of a database, so only the command ', h('code', null, 'troupe volume restore'), ' can restore it.')),
        h('div', null, (!name || volumes.length > 0) && volumeTable(name ? 'Generations' : 'Named volumes', volumes, changed)),
        all.backups.settings && snapshotTable(snapshots, all.volumes, changed),
      ];
    },
  };
}

/** Returns a note for a dialog that deletes apps. Marathon reports the volumes that are deleted with them. @param {App[]} apps */
export const volumeWarning = (apps) =>
  apps.some((app) => persistent(app).some((volume) => volume.persistent.name)) && h('p', null, 'Named volumes and their data are kept.');
