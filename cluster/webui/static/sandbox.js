// The folders and files of an agent.

import {h} from './dom.js';
import {address, list} from './files.js';
import {ago, bytes} from './format.js';
import {heading, link, loading, notice, to} from './parts.js';
import {explain, output} from './output.js';
import {at} from './request.js';
import {table} from './table.js';
import {agentLink} from './tasks.js';

/** @param {string} path */
const nameOf = (path) => path.slice(path.lastIndexOf('/') + 1);

/** @param {any} whose */
const of = (whose) => whose && [' of ', whose];

/**
 * Returns the page of a folder or of a file in it.
 * @param {string} agent @param {string} folder @param {string|null} file a name in the folder @param {() => any} [whose] returns the owner of the sandbox
 * @returns {Page}
 */
export function browse(agent, folder, file, whose = () => undefined) {
  if (file !== null) return fileView(agent, `${folder}/${file}`, folder, whose);
  return folder === '/slave/log' ? fileView(agent, folder) : folderView(agent, folder, whose);
}

/** @param {string} agent @param {string} path @param {string|null} [file] */
const place = (agent, path, file) => `${to('agents', agent, 'browse')}?${new URLSearchParams(file ? {path, file} : {path})}`;

/** @param {string} agent @param {string} path @param {string} [text] */
const download = (agent, path, text = 'Download') => h('a', {href: at(address(agent, 'download', {path})), 'aria-label': `Download ${nameOf(path)}`, class: text === 'Download' && 'button'}, text);

/** @param {string} agent @param {string} path @param {() => any} whose @returns {Page} */
function folderView(agent, path, whose) {
  /** @type {any[]|undefined} */
  let files;
  let trouble = '';
  return {
    title: 'Files', early: true,
    read: () => list(agent, path).then((answer) => { files = answer; trouble = ''; }, (error) => { trouble = explain(error, path); }),
    show: (changed) => [
      heading(['Files', of(whose())]), h('p', null, agentLink(agent), ' ', h('code', null, path)),
      trouble ? notice(trouble) : !files ? loading() : table({
        title: 'Contents', rows: files, empty: 'The directory is empty.', changed, text: (file) => file.path,
        columns: [
          {title: 'Name', by: (file) => file.path, cell: (file) => file.mode.startsWith('d') ? link(place(agent, file.path), `${nameOf(file.path)}/`) :
            link(place(agent, path, nameOf(file.path)), nameOf(file.path))},
          {title: 'Size', number: true, cell: (file) => bytes(file.size), by: (file) => file.size},
          {title: 'Modified', cell: (file) => ago(file.mtime), by: (file) => file.mtime},
          {title: 'Owner', cell: (file) => file.uid},
          {title: 'Mode', cell: (file) => h('code', null, file.mode)},
          {title: 'Download', cell: (file) => !file.mode.startsWith('d') && download(agent, file.path, 'download')},
        ],
      }),
    ],
  };
}

/** @param {string} agent @param {string} path @param {string} [folder] @param {() => any} [whose] @returns {Page} */
function fileView(agent, path, folder, whose) {
  const {show, leave} = output(path, (query) => address(agent, 'read', {path, ...query}));
  return {
    title: nameOf(path), early: true, leave,
    show: (changed) => [
      heading([nameOf(path), of(whose?.() ?? agentLink(agent))], undefined, folder && ['stdout', 'stderr'].filter((name) => name !== nameOf(path)).map((name) => h('a', {class: 'button', href: place(agent, folder, name)}, name)),
        folder && h('a', {class: 'button', href: place(agent, folder)}, 'All files'), download(agent, path)),
      show(changed),
    ],
  };
}
