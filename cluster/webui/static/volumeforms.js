// Actions for named volumes and their generations. Those with snapshots are in snapshots.js.

import {cluster, hostName} from './cluster.js';
import {ask, field, typed} from './dialog.js';
import {escaped, read, send} from './request.js';

/** @typedef {import('./volumes.js').Volume} Volume */

/** @param {string} id */
const volumePath = (id) => `/v2/volumes${escaped(id)}`;

/** Only the master's pages know the hosts. @param {string} fallback describes an empty choice */
export const hostField = (fallback) => field('host', 'Host', cluster.agents.size === 0 ? {hint: `Empty: ${fallback}.`} : {
  options: [['', `Automatic: ${fallback}`], ...new Map([...cluster.agents.values()].filter(({active}) => active).map(({hostname, host}) => [hostname, host]))],
});

export const createVolume = () => ask({
  title: 'New volume', button: 'Create', about: 'It is empty at first. The volumes in the definition of an app are created without this step.',
  fields: [
    field('name', 'Name', {required: true, placeholder: '/shop/data', spellcheck: 'false'}), hostField('any host with room'),
    field('size', 'Size in MB', {type: 'number', min: 1, hint: 'Empty: no limit.'}),
  ],
  act: (values) => send('PUT', volumePath(typed(values, 'name').replace(/^\/?/, '/')), {host: typed(values, 'host'), size: Number(typed(values, 'size'))}),
});

/** @param {Volume} volume */
export const moveVolume = ({name}) => ask({
  title: `Move ${name}?`, button: 'Move', fields: hostField('another host with room'),
  about: 'Its apps and jobs move too, with their other volumes. They stop while the last changes are copied. Files in paths of the host stay there.',
  act: (values) => send('POST', `${volumePath(name)}::move`, {host: typed(values, 'host')}),
});

/** @param {Volume} volume */
export const useVolume = ({id, name, host}) => ask({
  title: `Use ${id} on ${hostName(host)}?`, button: 'Use', danger: true,
  about: `The apps of ${name} get these files, and no longer see later data. Their present files are kept. Other volumes don’t change.`,
  act: () => send('POST', `${volumePath(id)}::use`, {host}),
});

/** @param {Volume} volume */
export const deleteVolume = ({id, host}) => ask({
  title: `Delete ${id}?`, button: 'Delete', danger: true, about: `Its files${host ? ` on ${hostName(host)}` : ''} are deleted. This can’t be undone.`,
  act: () => send('DELETE', volumePath(id)),
});

/** @param {Volume} volume */
export const cancelRestore = ({id, name}) => ask({
  title: `Cancel the restore of ${name}?`, button: 'Cancel restore', danger: true, about: `The unfinished generation ${id} is deleted.`,
  act: () => send('DELETE', volumePath(id)),
});

/**
 * Replaces a volume by an empty generation. If that fails, or the user leaves, the new generation is deleted again.
 * @param {string} name @param {string} host @param {(text: string) => void} say @param {AbortSignal} left
 */
export async function restoreEmpty(name, host, say, left) {
  const post = async (/** @type {string} */ path, /** @type {any} */ body) => (await (await send('POST', `${path}?online=true`, body)).json()).volume;
  let volume = await post(`${volumePath(name)}::restore`, {host, empty: true});
  const path = volumePath(`${name}@${volume.generation}`);
  try {
    while (volume.state === 'restoring') {
      say(volume.problem || 'Creating the volume…');
      await new Promise((resolve) => setTimeout(resolve, 500));
      left.throwIfAborted();
      volume = volume.available ? await post(`${path}::commit`, undefined) : (await read(path)).volume;
    }
    if (volume.id !== name) throw new Error('The restore was canceled, or another one has replaced it.');
  } catch (error) {
    if ((await read(path)).volume.state === 'restoring') await send('DELETE', path);
    throw error;
  }
}
