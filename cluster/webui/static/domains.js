// The domains of an app.

import {h} from './dom.js';
import {badge} from './parts.js';
import {table} from './table.js';

/** @typedef {{name: string, url: string, expires?: string, problems?: {text: string, advice?: string, pending?: boolean}[]}} Domain */

/** @param {Domain} domain */
const state = ({problems = []}) => problems.length === 0 ? badge('served', 'good') : problems.map(({text, advice, pending}) =>
  h('div', null, pending ? badge('pending', 'warn') : badge('problem', 'bad'), ` ${text}. ${advice ?? ''}`));

/** Returns the domains with links, and the reasons why they don't work. @param {Domain[]} domains */
export const domainTable = (domains) => table({
  title: 'Domains', rows: domains, changed: () => {}, empty: '',
  columns: [
    {title: 'Address', cell: ({url}) => h('a', {class: 'whole', href: /^https?:\/\//.test(url) && url, target: '_blank', rel: 'noopener noreferrer'}, url)},
    {title: 'State', cell: state},
    {title: 'Certificate expires', wide: true, cell: ({expires}) => expires?.slice(0, 10) || '–'},
  ],
});
