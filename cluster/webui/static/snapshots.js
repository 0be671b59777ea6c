// Snapshots and used sizes of named volumes. Only the master has them.

import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {bytes, capital, time} from './format.js';
import {apart, button} from './parts.js';
import {read, send} from './request.js';
import {mayChange} from './rights.js';

/** @typedef {import('./volumes.js').Volume} Volume */
/** @typedef {{id: string, volume?: string, persistence_id?: string, time: number, bytes?: number, owner?: string}} Snapshot */
/** @typedef {{used?: number, last?: number, snapshots: Snapshot[], setUp: boolean}} Usage */

/**
 * Returns a function that finds what the master knows about a volume. Without a response, it knows nothing.
 * @returns {Promise<(volume: Volume) => Usage>}
 */
export async function readUsage() {
  /** @type {{settings?: any, snapshots?: Snapshot[], sizes?: {agent_id: string, persistence_id: string, bytes?: number}[]}} */
  const {settings, snapshots = [], sizes = []} = apart ? {} : await read('/snapshots?sizes=true').catch(() => ({}));
  const ofThisCluster = snapshots.filter((one) => one.owner === settings.owner || one.time <= settings.since);
  const byName = Map.groupBy(ofThisCluster, ({volume}) => volume);
  return ({name, agentId, persistenceId}) => {
    const own = byName.get(name) ?? [];
    const size = sizes.find((size) => size.agent_id === agentId && size.persistence_id === persistenceId);
    return {used: size && (size.bytes ?? 0), last: own.findLast((one) => one.persistence_id === persistenceId)?.time, snapshots: own, setUp: !!settings};
  };
}

/** Sends a request whose failure can be in its body, because it takes long. @param {string} action @param {any} body @param {AbortSignal} [left] */
async function perform(action, body, left) {
  const {error, failures = []} = await (await send('POST', `/snapshots/${action}`, body, left)).json();
  const problems = [error, ...failures.map((/** @type {any} */ failure) => `${failure.volume} was not saved: ${failure.error}`)].filter(Boolean);
  if (problems.length > 0) throw new Error(problems.join('\n'));
}

/** @param {Volume} volume */
const create = ({name}) => ask({
  title: `Take a snapshot of ${name}?`, button: 'Take snapshot',
  about: 'Its tasks may be paused for a moment. The snapshot includes the other volumes of its apps, and is kept until it is deleted.',
  act(_, say) {
    say('Saving the files…');
    return perform('create', {volume: name});
  },
});

/** @param {string} method @param {string} id @param {string} [action] @param {any} [body] @returns {Promise<Volume>} */
const change = async (method, id, action = '', body = undefined) =>
  (await (await send(method, `/v2/volumes${id.split('/').map(encodeURIComponent).join('/')}${action}`, body)).json()).volume;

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

/** Takes the same steps as `troupe volume restore --snapshot`. @param {Volume} volume */
function restore({name, snapshots}) {
  const options = snapshots.toReversed().map((one) => [one.id, `${time(one.time)}, ${bytes(one.bytes ?? 0)} (${one.id})`]);
  const notice = h('p', {role: 'alert', class: 'warn'});
  const check = async (id = '') => {
    const seen = notice.textContent;
    const {companions, warning} = await read(`/snapshots/plan?id=${id}`);
    notice.textContent = capital(warning);
    if (companions || warning && notice.textContent !== seen) throw new Error('Not restored; see above.');
  };
  const preview = (id = options[0][0]) => check(id).catch(() => {});
  preview();
  ask({
    title: `Restore ${name}?`, button: 'Restore', danger: true,
    about: 'Its apps restart when the files are complete. The old files stay as a replaced generation. Keep this dialog open.',
    fields: h('div', {onchange: (/** @type {any} */ event) => preview(event.target.value)}, field('snapshot', 'Snapshot', {options}), notice),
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

/** Returns the buttons for the current generation of a volume. @param {Volume} volume */
export const snapshotButtons = (volume) => volume.setUp && ['ready', 'unavailable'].includes(volume.state) && mayChange(volume.name) && [
  volume.state === 'ready' && button('Snapshot…', () => create(volume)), ' ',
  volume.snapshots.length > 0 && button('Restore…', () => restore(volume)),
];
