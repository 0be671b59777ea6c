// Tables with filters and sorting. These settings are stored in the address.

import {h} from './dom.js';
import {number} from './format.js';
import {loading} from './parts.js';
import {place, remember} from './shell.js';

/** The initial number of rows, because more would slow down the browser. */
const rowsAtFirst = 100;

/** The number of columns that fit on a phone. With more, each row becomes a paragraph there, so that nothing is left out. */
const narrowColumns = 3;

/** The number of rows that the user has requested, by table. @type {Map<string, number>} */
const asked = new Map();

/**
 * @template R
 * @typedef {{title: string, cell: (row: R) => any, by?: (row: R) => string|number|undefined, number?: boolean}} Column
 * by: the sort key
 */

/** @param {string|number|undefined} a @param {string|number|undefined} b */
export const compare = (a, b) => typeof a === 'number' && typeof b === 'number' ? a - b :
  (collator ??= new Intl.Collator('en', {numeric: true})).compare(String(a ?? ''), String(b ?? ''));
/** Created when it is first needed, because this is slow. @type {Intl.Collator|undefined} */
let collator;

/** @param {any} cell @returns {boolean} */
const hasContent = (cell) => Array.isArray(cell) ? cell.some(hasContent) : cell instanceof Node ? cell.hasChildNodes() : !!cell || cell === 0;

/**
 * Returns a table with a heading. Columns without content are left out, such as that of buttons for a user who may only read.
 * @template R
 * @param {{title: string, columns: Column<R>[], rows: R[], text?: (row: R) => string, empty?: any, changed: () => void, actions?: any,
 *   first?: number, section?: (row: R) => string, sectionTitle?: (section: string) => any, above?: any}} options
 * text: the text to which the filter applies; empty: is shown if there are no rows, and without it they are still being loaded;
 * first: the initial number of rows; section: returns the same text for consecutive rows that have a title, unless the user sorts
 * them; above: is shown before the rows
 */
export function table({title, columns: allColumns, rows, text, empty, changed, actions, first: atFirst = rowsAtFirst, section, sectionTitle, above}) {
  const awaited = rows.length === 0 && empty === undefined;
  const name = title.toLowerCase().replaceAll(' ', '-');
  const {parts, query} = place();
  const key = [...parts, name].join('/');
  const filter = query.get(name) ?? '';
  const order = query.get(`${name}.by`) ?? '';
  const shown = asked.get(key) ?? atFirst;
  const set = (/** @type {string} */ what, /** @type {string} */ value) => { remember(what, value); changed(); };

  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  let found = text && words.length > 0 ? rows.filter((row) => { const all = text(row).toLowerCase(); return words.every((word) => all.includes(word)); }) : rows;
  const backwards = order.startsWith('-');
  const by = allColumns.find((column) => column.title === order.slice(backwards ? 1 : 0))?.by;
  if (by) found = found.map((row) => ({row, by: by(row)})).sort((a, b) => (backwards ? -1 : 1) * compare(a.by, b.by)).map(({row}) => row);

  const visible = found.slice(0, shown);
  const cells = new Map(allColumns.map((column) => [column, visible.map(column.cell)]));
  const columns = allColumns.filter((column) => cells.get(column)?.some(hasContent));
  const stacked = columns.length > narrowColumns;
  const sections = section && !by ? Map.groupBy(visible.keys(), (i) => section(visible[i])) : new Map([['', [...visible.keys()]]]);
  const kind = (/** @type {Column<R>} */ c) => c.number && 'number';
  const head = (/** @type {Column<R>} */ c) => {
    const sorted = order.slice(backwards ? 1 : 0) === c.title;
    // The first click sorts numbers in descending order and texts in ascending order, and the third one restores the original order.
    const [first, second] = c.number ? [`-${c.title}`, c.title] : [c.title, `-${c.title}`];
    return h('th', {scope: 'col', class: kind(c), 'aria-sort': sorted && (backwards ? 'descending' : 'ascending')}, !c.by ? c.title :
      h('button', {type: 'button', onclick: () => set(`${name}.by`, order === first ? second : order === second ? '' : first)}, c.title));
  };
  return h('section', {'data-key': title},
    h('div', {class: 'heading'},
      h('h2', null, title, ' ', !awaited && h('span', {class: 'count'}, (found.length === rows.length ? '' : `${number(found.length)} of `) + number(rows.length))),
      text && (rows.length > 10 || filter) && h('input', {type: 'search', value: filter, placeholder: 'Filter', 'aria-label': `Filter ${title.toLowerCase()}`,
        oninput: (/** @type {any} */ event) => set(name, event.target.value)}),
      actions),
    above,
    awaited ? loading() : found.length === 0 ? h('p', {class: 'empty'}, rows.length > 0 ? 'No matches for the filter.' : empty) :
      h('div', {class: 'scroll', tabindex: 0, role: 'region', 'aria-label': title}, h('table', {class: stacked && 'stacked'},
        h('thead', null, h('tr', null, columns.map(head))),
        [...sections].map(([name, indexes]) => h('tbody', null,
          sections.size > 1 && h('tr', {class: 'section'}, h('th', {scope: 'rowgroup', colspan: columns.length}, sectionTitle?.(name) ?? name)),
          indexes.map((i) => h('tr', null, columns.map((c) => h('td', {class: kind(c), 'data-title': stacked && c.title}, cells.get(c)?.[i])))))))),
    found.length > shown && h('button', {type: 'button', onclick: () => { asked.set(key, shown * 5); changed(); }},
      `Show more (${number(found.length - shown)} remaining)`));
}
