// Snapshots and used sizes of named volumes. Only the master has them.

import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {ago, bytes, capital, time} from './format.js';
import {apart, breakable, button, link, notice, to, withCommands} from './parts.js';
import {escaped, read, send} from './request.js';
import {mayChange} from './rights.js';
import {table} from './table.js';

/** @typedef {import('./volumes.js').Volume} Volume */
/** @typedef {{id: string, volume?: string, path?: string, persistence_id?: string, time: number, bytes?: number, owner?: string, manual?: boolean}} Snapshot */
/** @typedef {{used?: number, last?: number, snapshots: Snapshot[], setUp: boolean}} Usage */

/** Reads the snapshots of this cluster, oldest first. If the master doesn't respond, `unknown` is set. */
export async function readBackups() {
  /** @type {{settings?: any, snapshots?: Snapshot[], problem?: string, damaged?: boolean, unknown?: boolean, sizes?: {agent_id: string, persistence_id: string, bytes?: number}[]}} */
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

/** Sends a request whose failure can be in its body, because it takes long. @param {string} action @param {any} body @param {AbortSignal} [left] */
async function perform(action, body, left) {
  const {error, failures = []} = await (await send('POST', `/snapshots/${action}`, body, left)).json();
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

/** @param {string} method @param {string} id @param {string} [action] @param {any} [body] @returns {Promise<Volume>} */
const change = async (method, id, action = '', body = undefined) =>
  (await (await send(method, `/v2/volumes${escaped(id)}${action}`, body)).json()).volume;

/**
 * Repeats a request until it returns a generation that meets a condition.
 * @param {() => Promise<Volume>} next @param {(volume: Volume) => boolean} done @param {(text: string) => void} say @param {AbortSignal} left
 */
async function until(next, done, say, left) {
  for (;;) {
    left.throwIfAborted();
    const volume = await next();
    if (done(volume)) return volume;
    say(volume.problem);
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}

/** Takes the same steps as `troupe volume restore --snapshot`. @param {Volume} volume @param {string} [selected] the ID of a snapshot */
function restore({name, snapshots}, selected = snapshots[snapshots.length - 1].id) {
  const options = snapshots.toReversed().map((one) => [one.id, `${time(one.time)}, ${bytes(one.bytes ?? 0)} (${one.id})`]);
  const warned = h('p', {role: 'alert', class: 'warn'});
  const check = async (id = '') => {
    const seen = warned.textContent;
    const {companions, warning} = await read(`/snapshots/plan?id=${id}`);
    warned.textContent = capital(warning);
    if (companions || warning && warned.textContent !== seen) throw new Error('Not restored; see above.');
  };
  const preview = (id = selected) => check(id).catch(() => {});
  preview();
  ask({
    title: `Restore ${name}?`, button: 'Restore', danger: true,
    about: 'Its apps restart when the files are complete. The old files stay as a replaced generation. Keep this dialog open.',
    fields: h('div', {onchange: (/** @type {any} */ event) => preview(event.target.value)}, field('snapshot', 'Snapshot', {options, value: selected}), warned),
    async act(values, say, left) {
      const chosen = typed(values, 'snapshot');
      await check(chosen);
      const {id} = await change('POST', name, '::restore?online=true', {});
      try {
        const next = await until(() => change('GET', id), ({available, state}) => available || state !== 'restoring', say, left);
        if (next.state !== 'restoring') throw new Error('Another restore of the volume has replaced this one.');
        say(`Filling ${id} on ${next.host}…`);
        await perform('restore', {id: chosen, agent: {id: next.agentId}, persistence_id: next.persistenceId}, left);
      } catch (error) {
        await change('GET', id).then(({state}) => state === 'restoring' ? change('DELETE', id) : undefined).catch(() => {}); // Otherwise it stays in the list.
        throw error;
      }
      await until(() => change('POST', id, '::commit?online=true'), ({state}) => state !== 'restoring', say, left);
    },
  });
}

/** Whether the user may save and restore a generation. @param {Volume} volume */
const isChangeable = (volume) => volume.setUp && ['ready', 'unavailable'].includes(volume.state) && mayChange(volume.name);

/** Restoring the volume of a member empties the volumes of the other members, which only the command can do. @param {Volume} volume */
const isRestorable = (volume) => isChangeable(volume) && volume.member === undefined && volume.snapshots.length > 0;

/** @param {Volume} volume */
export const snapshotButtons = (volume) => [
  isChangeable(volume) && volume.state === 'ready' && [button('Snapshot…', () => create(volume)), ' '], isRestorable(volume) && button('Restore…', () => restore(volume)),
];

/** @param {Snapshot[]} snapshots oldest first @param {Volume[]} volumes @param {() => void} changed */
export function snapshotTable(snapshots, volumes, changed) {
  const byID = new Map(volumes.map((volume) => [volume.id, volume]));
  return table({
    title: 'Snapshots', rows: snapshots.toReversed(), first: 20, changed, stacked: true, empty: 'No snapshots yet.',
    text: (one) => `${one.volume ?? 'masters’ state'} ${one.id} ${time(one.time)}`,
    columns: [
      {title: 'Of', cell: ({volume, path}) => path ? breakable(volume ?? '') : volume ? [volumeLink(volume), !byID.has(volume) && h('small', null, ' deleted')] : 'masters’ state', by: ({volume}) => volume},
      {title: 'Taken', cell: (one) => ago(one.time), by: (one) => one.time},
      {title: 'ID', cell: ({id}) => h('code', null, id)},
      {title: 'Size', number: true, cell: (one) => bytes(one.bytes ?? 0), by: (one) => one.bytes ?? 0},
      {title: 'Kind', cell: ({manual}) => manual ? 'manual' : 'automatic'},
      {title: 'Change', cell({id, volume: name = ''}) {
        const volume = byID.get(name);
        return volume && isRestorable(volume) && button('Restore…', () => restore(volume, id));
      }},
    ],
  });
}
