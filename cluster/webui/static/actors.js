// The actors of a framework's scheduler and executors.

import {h} from './dom.js';
import {counted, number} from './format.js';
import {Refused, read} from './request.js';
import {table} from './table.js';

/** Returns the rows of a process, with each actor below its parent. @param {any} process */
function rowsOf(process) {
  const names = new Set(process.actors.map((/** @type {any} */ actor) => actor.name));
  const children = Map.groupBy(process.actors, (/** @type {any} */ actor) => names.has(actor.parent) ? actor.parent : '');
  /** @param {string} parent @param {number} depth @returns {any[]} */
  function below(parent, depth) {
    const own = children.get(parent) ?? [];
    children.delete(parent);
    return own.flatMap((actor) => [{...actor, depth, process}, ...below(actor.name, depth + 1)]);
  }
  return below('', 0);
}

/** @param {any} process */
const titleOf = ({executor_id: id, host}) => `${id ? `Executor ${id}` : 'Scheduler'}${host && ` on ${host}`}`;

/** @param {any} process */
const gapOf = (process) => (process.error || process.omitted > 0) &&
  h('p', {class: 'empty'}, `${titleOf(process)}: ${process.error ?? `${counted(process.omitted, 'more actor')} with no longer mailboxes`}.`);

/** @param {string} title @param {string} key */
const figure = (title, key) => ({title, number: true, cell: (/** @type {any} */ row) => number(row[key]), by: (/** @type {any} */ row) => row[key]});

/** @param {string} id */
export function actorTrees(id) {
  /** @type {any[]} */
  let processes = [];
  return {
    async read() {
      try {
        ({processes} = await read(`/framework-actors?${new URLSearchParams({framework_id: id})}`));
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
        processes = [];
      }
    },
    show: (/** @type {() => void} */ changed) => processes.length > 0 && table({
      title: 'Actors', rows: processes.flatMap(rowsOf), empty: '', changed, above: processes.map(gapOf),
      text: (row) => `${row.name} ${row.kind} ${titleOf(row.process)}`, section: (row) => titleOf(row.process),
      columns: [
        {title: 'Name', cell: (row) => h('span', {title: row.pid}, row.depth > 0 && `${'\u2003'.repeat(row.depth - 1)}└ `, row.name)},
        {title: 'Kind', cell: (row) => row.kind, by: (row) => row.kind},
        {title: 'After a panic', cell: (row) => row.policy},
        figure('Restarts', 'restarts'), figure('Mailbox', 'mailbox'),
        figure('Wait (s)', 'wait_seconds'), figure('Handled', 'handled'),
      ],
    }),
  };
}
