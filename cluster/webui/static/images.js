// The images that were pushed to the masters.

import {ask} from './dialog.js';
import {h} from './dom.js';
import {ago, bytes, seconds, time} from './format.js';
import {badge, breakable, button, heading, link, notice, to} from './parts.js';
import {read, send} from './request.js';
import {mayChange} from './rights.js';
import {table} from './table.js';

/**
 * @typedef {{repository: string, digest: string, tags?: string[], bytes: number, pushed: string, pusher?: string,
 *   users?: {kind: string, id: string}[], expires?: string, incomplete?: boolean}} Image
 */

/** Returns the part of a digest that `troupe image list` shows. @param {Image} image */
const shortDigest = ({digest}) => digest.split(':')[1].slice(0, 12);

/** @param {Image} image */
const remove = (image) => ask({
  title: `Delete ${image.repository}@${shortDigest(image)}?`, button: 'Delete', danger: true,
  about: `The image is deleted${image.tags ? ` with its tags: ${image.tags.join(', ')}` : ''}. This can’t be undone.`,
  act: () => send('DELETE', `/images/${image.repository}@${image.digest}`),
});

/** Lists the apps and jobs that use an image, and marks those that need it only for a rollback. @param {Image} image */
function usedBy({users = [], expires}) {
  if (users.length === 0) return h('span', {class: 'empty'}, expires ? `unused, expires ${time(seconds(expires)).slice(0, 10)}` : 'unused');
  return [...Map.groupBy(users, ({id}) => id)].map(([id, uses]) => {
    const kinds = new Set(uses.map(({kind}) => kind));
    return h('div', null, kinds.has('job') ? link(to('jobs', id), `job ${id}`) : kinds.has('app') || kinds.has('version') ? link(`#/apps${id}`, breakable(id)) :
      kinds.has('revision') ? ['a revision of ', link(`#/group${id}`, id)] : id,
      kinds.size === 1 && kinds.has('version') && h('small', null, ' for a rollback'));
  });
}

/** @returns {Page} */
export function imageList() {
  /** @type {{images: Image[], bytes: number, users_unknown?: string}|undefined} */
  let list;
  return {
    title: 'Images', early: true,
    async read() {
      list = await read('/images');
    },
    show: (changed) => [
      heading('Images', !!list?.bytes && h('span', {class: 'empty'}, `${bytes(list.bytes)} on each master`)),
      list?.users_unknown && notice(`Users may be missing, so no image can be deleted: ${list.users_unknown}`),
      table({
        title: 'Pushed images', rows: list?.images ?? [], changed,
        empty: list && ['No images. ', h('code', null, 'troupe apply'), ' builds and pushes those of a Compose file, and ', h('code', null, 'troupe image push'), ' any other.'],
        text: ({repository, digest, tags = [], users = []}) => [repository, digest, ...tags, ...users.map(({id}) => id)].join(' '),
        columns: [
          {title: 'Repository', cell: ({repository, incomplete}) => [breakable(repository), incomplete && [' ', badge('incomplete', 'bad')]], by: ({repository}) => repository},
          {title: 'Tags', cell: ({tags}) => tags?.join(', ') ?? '–'},
          {title: 'Digest', cell: (image) => h('code', {title: image.digest, class: 'whole'}, shortDigest(image))},
          {title: 'Size', number: true, cell: (image) => bytes(image.bytes), by: (image) => image.bytes},
          {title: 'Pushed', cell: ({pushed, pusher}) => [ago(seconds(pushed)), pusher && [' by ', h('bdi', null, pusher)]], by: ({pushed}) => seconds(pushed)},
          {title: 'Used by', cell: usedBy},
          {title: 'Change', cell: (image) => !image.users && !list?.users_unknown && mayChange(`/${image.repository}`) && button('Delete…', () => remove(image), true)},
        ],
      }),
    ],
  };
}
