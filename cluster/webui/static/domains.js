// The domains of an app.

import {ask} from './dialog.js';
import {h} from './dom.js';
import {capital} from './format.js';
import {appPath} from './marathonstate.js';
import {badge} from './parts.js';
import {prose} from './prose.js';
import {send} from './request.js';
import {mayChange} from './rights.js';
import {table} from './table.js';

/** @typedef {{name: string, url: string, expires?: string, problems?: {text: string, advice?: string, pending?: boolean}[]}} Domain */

/** Returns the names in the labels of an app, without their ports. @param {{labels?: Record<string, string>}} app */
export const domainsOf = ({labels = {}}) => [...new Set(Object.entries(labels).filter(([key]) => /^(TROUPE_DOMAIN|HAPROXY_\d+_VHOST)$/.test(key))
  .flatMap(([, list]) => list.split(',')).map((item) => item.split(':')[0].trim()).filter(Boolean))];

/** @param {string} app its ID @param {string} domain */
const renew = (app, domain) => ask({
  title: `Order a certificate for ${domain}?`, button: 'Renew', about: 'If the order fails, the current certificate stays in use.',
  act: () => send('POST', `${appPath(app)}/renew?${new URLSearchParams({domain})}`),
});

/** @param {Domain} domain @param {string} app its ID */
const state = ({problems = []}, app) => problems.length === 0 ? badge('served', 'good') : problems.map(({text, advice, pending}) =>
  h('div', null, pending ? badge('pending', 'warn') : badge('problem', 'bad'),
    prose(` ${capital(text)}. ${advice ?? ''}`, {'app renew': mayChange(app) && ((domain) => renew(app, domain))})));

/** @param {string} url */
const urlLink = (url) => h('a', {href: /^https?:\/\//.test(url) && url, target: '_blank', rel: 'noopener noreferrer'}, url);

/** Links to a domain, with its first problem. @param {Domain} domain */
export const domainAddress = ({url, problems: [first] = []}) => h('div', null, urlLink(url),
  first && h('small', {class: 'hits'}, h('span', {class: first.pending ? 'warn' : 'bad'}, prose(`${capital(first.text)}.`))));

/** Returns the domains with links, and the reasons why they don't work. @param {Domain[]} domains @param {string} app its ID */
export const domainTable = (domains, app) => table({
  title: 'Domains', rows: domains, changed: () => {}, empty: '',
  columns: [
    {title: 'Address', cell: ({url}) => h('span', {class: 'name-whole'}, urlLink(url))},
    {title: 'State', cell: (domain) => state(domain, app)},
    {title: 'Certificate expires', cell: ({expires}) => expires?.slice(0, 10)},
  ],
});
