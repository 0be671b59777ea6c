// The domains of an app.

import {h} from './dom.js';
import {capital} from './format.js';
import {badge} from './parts.js';
import {table} from './table.js';

/** @typedef {{name: string, url: string, expires?: string, problems?: {text: string, advice?: string, pending?: boolean}[]}} Domain */

/** Returns the names in the labels of an app, without their ports. @param {{labels?: Record<string, string>}} app */
export const domainsOf = ({labels = {}}) => [...new Set(Object.entries(labels).filter(([key]) => /^(TROUPE_DOMAIN|HAPROXY_\d+_VHOST)$/.test(key))
  .flatMap(([, list]) => list.split(',')).map((item) => item.split(':')[0].trim()).filter(Boolean))];

/** @param {Domain} domain */
const state = ({problems = []}) => problems.length === 0 ? badge('served', 'good') : problems.map(({text, advice, pending}) =>
  h('div', null, pending ? badge('pending', 'warn') : badge('problem', 'bad'), ` ${capital(text)}. ${advice ?? ''}`));

/** @param {string} url */
const urlLink = (url) => h('a', {href: /^https?:\/\//.test(url) && url, target: '_blank', rel: 'noopener noreferrer'}, url);

/** Links to a domain, with its first problem. @param {Domain} domain */
export const domainAddress = ({url, problems: [first] = []}) => h('div', null, urlLink(url),
  first && h('small', {class: 'hits'}, h('span', {class: first.pending ? 'warn' : 'bad'}, `${capital(first.text)}.`)));

/** Returns the domains with links, and the reasons why they don't work. @param {Domain[]} domains */
export const domainTable = (domains) => table({
  title: 'Domains', rows: domains, changed: () => {}, empty: '',
  columns: [
    {title: 'Address', cell: ({url}) => h('span', {class: 'name-whole'}, urlLink(url))},
    {title: 'State', cell: state},
    {title: 'Certificate expires', cell: ({expires}) => expires?.slice(0, 10)},
  ],
});
