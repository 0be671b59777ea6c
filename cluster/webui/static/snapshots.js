// Snapshots and used sizes of named volumes. Only the master has them.

import {ask, field, later, typed} from './dialog.js';
import {h} from './dom.js';
import {ago, bytes, capital, time} from './format.js';
import {apart, breakable, button, link, notice, to} from './parts.js';
import {prose} from './prose.js';
import {read, send} from './request.js';
import {mayChange, mayIn} from './rights.js';
import {table} from './table.js';
import {cancelRestore, deleteVolume, hostField, moveVolume, restoreEmpty, useVolume} from './volumeforms.js';

/** @typedef {import('./volumes.js').Volume} Volume */
/** @typedef {{id: string, volume?: string, path?: string, persistence_id?: string, time: number, bytes?: number, owner?: string, manual?: boolean}} Snapshot */
/** @typedef {{used?: number, last?: number, snapshots: Snapshot[], setUp: boolean}} Usage */
/** @typedef {{volumes: {name: string, generation: string}[], error?: string, progress?: string}} Restore */

/** Reads the snapshots of this cluster, oldest first. If the master doesn't respond, `unknown` is set. */
export async function readBackups() {
  /** @type {{settings?: any, snapshots?: Snapshot[], restores?: Restore[], problem?: string, damaged?: boolean, unknown?: boolean, sizes?: {agent_id: string, persistence_id: string, bytes?: number}[]}} */
  const {snapshots: all = [], sizes = [], ...status} = apart ? {unknown: true} : await read('/snapshots?sizes=true').catch(() => ({unknown: true}));
  const snapshots = all.filter((one) => one.owner === status.settings.owner || one.time <= status.settings.since);
  const byName = Map.groupBy(snapshots, ({volume}) => volume);
  /** @param {Volume} volume @returns {Usage} */
  function usageOf({name, agentId, persistenceId}) {
    const own = byName.get(name) ?? [];
    const size = sizes.find((size) => size.agent_id === agentId && size.persistence_id === persistenceId);
    return {used: size && (size.bytes ?? 0), last: own.findLast((one) => one.persistence_id === persistenceId)?.time, snapshots: own, setUp: !!status.settings};
  }
  return {...status, snapshots, usageOf};
}

/** Explains why no snapshots can be relied on. @param {Awaited<ReturnType<typeof readBackups>>} backups */
export const backupProblem = ({unknown, settings, problem, damaged}) => !unknown && (
  !settings ? h('p', {class: 'notice hint'}, prose('Volumes are not backed up. An admin of the cluster turns on snapshots with `troupe snapshot setup`.')) :
  problem ? notice('The snapshots can’t be read: ', prose(problem)) : damaged && notice(prose('The repository of the snapshots is damaged; see `troupe trouble`.')));

/** @param {string} name @param {string} [id] of a generation */
export const volumeLink = (name, id = name) => link(to('volumes', ...name.split('/').filter(Boolean)), breakable(id));

/** Sends a request whose failure can be in its body, because it takes long. @param {string} action @param {any} body */
export async function perform(action, body) {
  const {error, failures = []} = await (await send('POST', `/snapshots/${action}`, body)).json();
  const problems = [error, ...failures.map((/** @type {any} */ failure) => `${failure.volume} was not saved: ${failure.error}`)].filter(Boolean);
  if (problems.length > 0) throw new Error(problems.join('\n'));
}

/** @param {Volume} volume */
const create = ({name}) => ask({
  title: `Take a snapshot of ${name}?`, button: 'Take snapshot',
  about: 'Its tasks may be paused for a moment. The snapshot includes the other volumes and the host paths of its apps, and is kept until it is deleted.',
  act(_, say) {
    say('Saving the files…');
    return perform('create', {volume: name});
  },
});

/** The buttons for the whole repository. */
export const repositoryButtons = () => mayIn('admin', '/') && [
  ['create', 'Snapshot all', 'All volumes and the masters’ state are saved. Tasks may be paused for a moment.'],
  ['check', 'Check snapshots', 'The structure of the repository and a part of its data are read.'],
  ['prune', 'Prune snapshots', 'Expired snapshots and unused data are removed from the repository.'],
].map(([action, title, about]) => button(`${title}…`, () => ask({
  title: `${title}?`, button: title, about,
  act(_, say) {
    say('This can take a long time…');
    return perform(action, {});
  },
})));

/** Returns what the user has to decide and know before the restore of a snapshot. @param {string} id */
async function restoreFields(id) {
  const {companions, missing, warning} = await read(`/snapshots/plan?id=${id}`);
  const together = missing ? [] : [['together', 'Restore all of them']];
  return [
    companions && field('scope', `Its apps also use ${companions.join(', ')}`, {
      options: [...together, ['alone', 'Restore only this volume']],
      hint: missing ? `Without a snapshot of that moment: ${missing.join(', ')}.` : 'A database and its log must return to the same moment.',
    }),
    missing && field('mismatch', 'I accept that the volumes may not fit together.', {type: 'checkbox', required: true}),
    warning && h('p', {class: 'warn'}, prose(`${capital(warning)}.`)),
  ].filter(Boolean);
}

/** @param {string} name of a volume, which may be deleted @param {Snapshot[]} snapshots oldest first @param {string} [selected] the ID of one */
function restore(name, snapshots, selected = snapshots.at(-1)?.id ?? '') {
  const options = [...snapshots.toReversed().map((one) => [one.id, `${time(one.time)}, ${bytes(one.bytes ?? 0)} (${one.id})`]), ['', 'None: continue without data']];
  const planned = h('div');
  let isPlanned = false;
  const choose = (/** @type {string} */ id) => {
    isPlanned = !id;
    planned.replaceChildren(id ? later(restoreFields(id).finally(() => { isPlanned = true; })) :
      field('empty', 'I accept that its apps start with an empty volume.', {type: 'checkbox', required: true}));
  };
  choose(selected);
  ask({
    title: `Restore ${name}?`, button: 'Restore', danger: true,
    about: 'Its apps restart when the files are complete. The old files stay as a replaced generation. The restore of a snapshot continues without this page.',
    fields: [
      h('div', {onchange: (/** @type {any} */ event) => choose(event.target.value)}, field('snapshot', 'Snapshot', {options, value: selected})),
      hostField('its present host, if that is available'), planned,
    ],
    act(values, say, left) {
      const [id, host, scope] = ['snapshot', 'host', 'scope'].map((name) => typed(values, name));
      if (!isPlanned) throw new Error('Wait until the effects of the restore are shown.');
      return id ? perform('replace', {id, host, together: scope === 'together', alone: scope === 'alone'}) : restoreEmpty(name, host, say, left);
    },
  });
}

/** Shows the restores that are in progress or have failed. @param {Restore[]} restores */
export const restoreNotices = (restores) => restores.map(({volumes, error, progress}) => {
  const names = volumes.map(({name}) => name).join(', ');
  return error ? notice(`The restore of ${names} has failed: `, prose(error)) :
    h('p', {class: 'notice plain', role: 'status'}, `Restoring ${names}`, progress && [': ', prose(progress)], '.');
});

/** @param {string} id */
const deleteSnapshot = (id) => ask({
  title: `Delete the snapshot ${id}?`, button: 'Delete', danger: true, about: 'This can’t be undone.', act: () => perform('delete', {id}),
});

/** Restoring the volume of a member affects the other members, which only the command handles. @param {Volume} volume */
const isRestorable = ({id, name, member, state, snapshots}) => id === name && member === undefined && (snapshots.length > 0 || state !== 'ready');

/** The states of generations that can become the current one. */
const usable = ['replaced', 'copy', 'foreign', 'orphaned', 'unavailable'];

/** @param {Volume} volume */
export function volumeButtons(volume) {
  const {id, name, state, member, apps} = volume;
  if (!mayChange(name) || state === 'deleting' || state === 'deleted') return null;
  if (state === 'restoring') return button('Cancel restore…', () => cancelRestore(volume), true);
  return h('span', {class: 'actions'},
    state === 'ready' && [volume.setUp && button('Snapshot…', () => create(volume)), button('Move…', () => moveVolume(volume))],
    state !== 'orphaned' && isRestorable(volume) && button('Restore…', () => restore(name, volume.snapshots)),
    usable.includes(state) && member === undefined && button('Use…', () => useVolume(volume)),
    (id !== name || state === 'orphaned' || apps.length === 0) && button('Delete…', () => deleteVolume(volume), true));
}

/** @param {Snapshot[]} snapshots oldest first @param {Volume[]} volumes @param {() => void} changed */
export function snapshotTable(snapshots, volumes, changed) {
  const byID = new Map(volumes.map((volume) => [volume.id, volume]));
  return table({
    title: 'Snapshots', rows: snapshots.toReversed(), first: 20, changed, empty: 'No snapshots yet.',
    text: (one) => `${one.volume ?? 'masters’ state'} ${one.id} ${time(one.time)}`,
    columns: [
      {title: 'Of', cell: ({volume, path}) => path ? breakable(volume ?? '') : volume ? [volumeLink(volume), !byID.has(volume) && h('small', null, ' deleted')] : 'masters’ state', by: ({volume}) => volume},
      {title: 'Taken', cell: (one) => ago(one.time), by: (one) => one.time},
      {title: 'ID', cell: ({id}) => h('code', null, id)},
      {title: 'Size', number: true, cell: (one) => bytes(one.bytes ?? 0), by: (one) => one.bytes ?? 0},
      {title: 'Kind', cell: ({manual}) => manual ? 'manual' : 'automatic'},
      {title: 'Change', cell({id, volume: name, path, manual}) {
        return name && !path && mayChange(name) && h('span', {class: 'actions'},
          byID.get(name)?.member === undefined && button('Restore…', () => restore(name, snapshots.filter((one) => one.volume === name), id)),
          manual && button('Delete…', () => deleteSnapshot(id), true));
      }},
    ],
  });
}
