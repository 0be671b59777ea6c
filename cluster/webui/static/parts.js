// Common elements of the pages.

import {h} from './dom.js';
import {amounts, capital, measured, stateKind, stateName} from './format.js';
import {at} from './request.js';

/** @typedef {import('./format.js').Amounts} Amounts */

/** Returns an address with escaped parts. @param {...string} parts */
export const to = (...parts) => '#/' + parts.map(encodeURIComponent).join('/');

/** Whether another daemon serves this page, with its own menu. It redirects to the master's pages. */
export const apart = !!globalThis.document?.getElementById('cluster');

/** Returns the address of one of the master's pages. @param {string} hash */
export const ofCluster = (hash) => apart ? at(`/ui/cluster${hash}`) : hash;

/** Links to related pages that the menu of the master doesn't contain. @param {...[string, string]} pages addresses and titles */
export const related = (...pages) => !apart && pages.map(([href, title]) => h('a', {class: 'button', href}, title));

/**
 * The page with the output of all tasks of a framework with the same name: the instances of an app, or the runs of a job.
 * @param {string} framework @param {string} name @param {string} [task] the ID of the one that is shown first
 */
export const logsOf = (framework, name, task) => ofCluster(to('logs', framework, name) + (task ? `?${new URLSearchParams({task})}` : ''));

/** Links to the output of all apps and jobs of a group. @param {string} id */
export const groupLogsLink = (id) => h('a', {class: 'button', href: ofCluster(to('logs', 'group', id))}, 'Logs');

/** Returns the part of a task's ID that distinguishes it from other instances, restarts or runs. @param {string} id */
export const shortName = (id) => /([\da-f]{8})(?:-[\da-f]{4}){3}-[\da-f]{12}(?:\._app(\.\d+))?/.exec(id)?.slice(1).join('') ?? /^ct:\d*(\d{8}:\d+):/.exec(id)?.[1] ?? id;

/** Links to a task on the master's pages. @param {string} framework @param {string} id */
export const instanceLink = (framework, id) => h('a', {href: ofCluster(to('tasks', framework, id)), title: id, class: 'instance'}, shortName(id));

/** Links to a terminal in a running task, which only masters have. @param {string} framework @param {string} task @param {string} [kind] the class of the link */
export const terminalLink = (framework, task, kind) => !apart &&
  h('a', {class: kind, href: `${at('/ui/terminal.html')}?${new URLSearchParams({task, framework})}`, target: '_blank', 'aria-label': `Terminal in ${task}`}, 'Terminal');

/**
 * Links to the output of a task, on the master's pages.
 * @param {string} framework @param {string} agent @param {string} task @param {Record<string, string>} [files] in its sandbox, by stream
 */
export const outputLinks = (framework, agent, task, files = {}) => h('span', {class: 'whole'}, ['stdout', 'stderr'].map((file, i) => [i > 0 && ' ',
  h('a', {href: `${ofCluster(to('agents', agent, 'frameworks', framework, 'executors', task, 'browse'))}?file=${files[file] ?? file}`, 'aria-label': `${file} of ${task}`}, file)]));

/** Allows line breaks in paths and labels. @param {string} text */
export const breakable = (text) => text && text.split(/(?<=\S[/=])/).map((part, i) => [i > 0 && h('wbr'), part]);

/** @param {string} href @param {any} text */
export const link = (href, text) => h('a', {href}, text);

/** @param {any} text @param {string} kind good, warn, bad or over */
export const badge = (text, kind) => h('span', {class: `badge ${kind}`}, text);

/** @param {string} state of a task */
export const stateBadge = (state) => badge(stateName(state), stateKind(state));

/** @param {string} text @param {() => void} onclick @param {boolean} [danger] */
export const button = (text, onclick, danger) => h('button', {type: 'button', onclick, class: danger && 'danger'}, text);

/**
 * The header of a page: title, state and actions.
 * @param {any} title @param {any} [state] @param {...any} actions
 */
export const heading = (title, state, ...actions) => h('div', {class: 'title'}, h('h1', null, title), state, h('div', {class: 'actions'}, actions));

/** Returns a list of names and values. @param {[string, any][]} pairs */
export const facts = (pairs) => h('dl', null, pairs.filter(([, value]) => value !== undefined && value !== '' && value !== null && value !== false).map(([name, value]) =>
  h('div', null, h('dt', null, name), h('dd', null, value))));

/** Stands for data that has not arrived yet. It disappears if the request fails. */
export const loading = () => h('p', {class: 'empty loading'}, 'Loading…');

/** @param {...any} text */
export const notice = (...text) => h('p', {class: 'notice', role: 'alert'}, text);

/** @param {string} what @param {string} id @param {string} [why] @param {any} [more] */
export const missing = (what, id, why = 'It was deleted, has never existed, or belongs to a group that you may not view.', more) =>
  [h('h1', null, `${capital(what)} not found`), h('p', null, h('code', null, id)), h('p', null, why), more];

/** The page for unknown addresses. @param {string} first describes the first page @returns {Page} */
export const notFound = (first) => ({title: 'Not found', early: true, show: () => [h('h1', null, 'Page not found'), h('p', null, link('#/', first))]});

/**
 * Shows the allocated, offered and total amounts of each resource.
 * @param {Amounts} total @param {Amounts} used @param {Amounts} [offered] @param {Node} [disk] the meter of the real usage
 */
export const meters = (total, used, offered = amounts(), disk) => h('div', {class: 'meters'}, measured.map(({name, title, format}) => {
  if (name === 'disk' && disk) return disk;
  const [all, taken, open] = [total[name], used[name], offered[name]];
  if (all === 0) return null;
  return meter(title, format(taken), [` of ${format(all)} allocated`, open > 0 && `, ${format(open)} offered`], bar(taken / all, open / all));
}));

/** Shows a figure with a text after it, above a bar or a chart. @param {string} title @param {string} figure @param {any} text @param {any} graphic */
export const meter = (title, figure, text, graphic, kind = '') =>
  h('div', {class: `meter ${kind}`.trim()}, h('div', {class: 'name'}, title), h('p', null, h('strong', null, figure), text), graphic);

/** @param {number} used @param {number} [offered] @param {number} [failed] parts of 1 */
export const bar = (used, offered = 0, failed = 0) => h('div', {class: 'bar', 'aria-hidden': 'true'},
  h('progress', {max: 1, value: Math.min(1, used + failed + offered), class: 'offered'}),
  failed > 0 && h('progress', {max: 1, value: Math.min(1, used + failed), class: 'bad'}), h('progress', {max: 1, value: Math.min(1, used)}));

/** Returns one column per resource. @template R @param {(row: R) => Amounts} of @returns {import('./table.js').Column<R>[]} */
export const resourceColumns = (of) => measured.map(({name, title, format}) => ({
  title, number: true, cell: (row) => format(of(row)[name]), by: (row) => of(row)[name],
}));

/** Returns columns with "used / total". @template R @param {(row: R) => Amounts} used @param {(row: R) => Amounts} total @returns {import('./table.js').Column<R>[]} */
export const shareColumns = (used, total) => measured.filter(({name}) => name !== 'gpus').map(({name, title, format}) => ({
  title, number: true, by: (row) => used(row)[name] / (total(row)[name] || 1),
  cell: (row) => h('span', {class: 'share'}, `${format(used(row)[name])} / ${format(total(row)[name])}`, bar(used(row)[name] / (total(row)[name] || 1))),
}));
