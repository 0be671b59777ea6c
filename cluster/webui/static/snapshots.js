// Snapshots and used sizes of named volumes. Only the master has them.

import {hostName} from './cluster.js';
import {ask, field, later, typed} from './dialog.js';
import {h} from './dom.js';
import {ago, bytes, capital, time} from './format.js';
import {apart, breakable, button, link, notice, to, withCommands} from './parts.js';
import {escaped, read, send} from './request.js';
import {mayChange, mayIn} from './rights.js';
import {table} from './table.js';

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
  !settings ? h('p', {class: 'notice hint'}, withCommands('Volumes are not backed up. An admin of the cluster turns on snapshots with `troupe snapshot setup`.')) :
  problem ? notice('The snapshots can’t be read: ', withCommands(problem)) : damaged && notice(withCommands('The repository of the snapshots is damaged; see `troupe trouble`.')));

/** @param {string} name @param {string} [id] of a generation */
export const volumeLink = (name, id = name) => link(to('volumes', ...name.split('/').filter(Boolean)), breakable(id));

/** Sends a request whose failure can be in its body, because it takes long. @param {string} action @param {any} body */
async function perform(action, body) {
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
    warning && h('p', {class: 'warn'}, withCommands(`${capital(warning)}.`)),
  ].filter(Boolean);
}

/** @param {string} name of a volume, which may be deleted @param {Snapshot[]} snapshots oldest first @param {string} [selected] the ID of one */
function restore(name, snapshots, selected = snapshots[snapshots.length - 1].id) {
  const options = snapshots.toReversed().map((one) => [one.id, `${time(one.time)}, ${bytes(one.bytes ?? 0)} (${one.id})`]);
  const planned = h('div');
  let isPlanned = false;
  const choose = (/** @type {string} */ id) => {
    isPlanned = false;
    planned.replaceChildren(later(restoreFields(id).finally(() => { isPlanned = true; })));
  };
  choose(selected);
  ask({
    title: `Restore ${name}?`, button: 'Restore', danger: true,
    about: 'Its apps restart when the files are complete. The old files stay as a replaced generation. The servers continue without this page.',
    fields: [h('div', {onchange: (/** @type {any} */ event) => choose(event.target.value)}, field('snapshot', 'Snapshot', {options, value: selected})), planned],
    act(values) {
      if (!isPlanned) throw new Error('Wait until the effects of the restore are shown.');
      return perform('replace', {id: typed(values, 'snapshot'), together: values.get('scope') === 'together', alone: values.get('scope') === 'alone'});
    },
  });
}

/** Shows the restores that are in progress or have failed. @param {Restore[]} restores */
export const restoreNotices = (restores) => restores.map(({volumes, error, progress}) => {
  const names = volumes.map(({name}) => name).join(', ');
  return error ? notice(`The restore of ${names} has failed: `, withCommands(error)) :
    h('p', {class: 'notice plain', role: 'status'}, `Restoring ${names}`, progress && [': ', withCommands(progress)], '.');
});

/** @param {Volume} volume */
const cancelRestore = ({id, name}) => ask({
  title: `Cancel the restore of ${name}?`, button: 'Cancel restore', danger: true, about: `The unfinished generation ${id} is deleted.`,
  act: () => send('DELETE', `/v2/volumes${escaped(id)}`),
});

/** @param {Volume} volume */
const use = ({id, name, host}) => ask({
  title: `Use ${id} as ${name}?`, button: 'Use', danger: true,
  about: `Its apps get the files of this generation on ${hostName(host)}, and no longer see later data. The present files stay as a replaced generation. Other volumes don’t change.`,
  act: () => send('POST', `/v2/volumes${escaped(id)}::use`, {}).catch((error) => {
    throw error.code === 'volume_in_use' ? new Error(`A task uses ${name}. Stop its apps and jobs first, and start them afterwards.`) : error;
  }),
});

/** Whether the user may save and restore a generation. @param {Volume} volume */
const isChangeable = (volume) => volume.setUp && ['ready', 'unavailable'].includes(volume.state) && mayChange(volume.name);

/** Restoring the volume of a member empties the volumes of the other members, which only the command can do. @param {Volume} volume */
const isRestorable = (volume) => isChangeable(volume) && volume.member === undefined && volume.snapshots.length > 0;

/** @param {Volume} volume */
export const snapshotButtons = (volume) => [
  isChangeable(volume) && volume.state === 'ready' && [button('Snapshot…', () => create(volume)), ' '],
  isRestorable(volume) && button('Restore…', () => restore(volume.name, volume.snapshots)),
  volume.state === 'replaced' && volume.member === undefined && mayChange(volume.name) && button('Use…', () => use(volume)),
  volume.state === 'restoring' && mayChange(volume.name) && button('Cancel restore…', () => cancelRestore(volume), true),
];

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
      {title: 'Change', cell({id, volume: name, path}) {
        const volume = byID.get(name ?? '');
        return name && !path && (volume ? isRestorable(volume) : mayChange(name)) &&
          button('Restore…', () => restore(name, snapshots.filter((one) => one.volume === name), id));
      }},
    ],
  });
}
