// The domains of an app.

import {h} from './dom.js';
import {badge} from './parts.js';

/** @typedef {{name: string, url: string, expires?: string, problems?: {text: string, advice?: string, pending?: boolean}[]}} Domain */

/** Returns the domains with links, and the reasons why they don't work; nothing if there are none. @param {Domain[]} [domains] */
export const domainList = (domains) => domains?.map(({url, expires, problems = []}) => h('div', null,
  h('a', {href: /^https?:\/\//.test(url) && url, target: '_blank', rel: 'noopener noreferrer'}, url),
  expires && ` · certificate valid until ${expires.slice(0, 10)}`,
  problems.map(({text, advice, pending}) => h('div', null, pending ? badge('Pending', 'warn') : badge('Problem', 'bad'), ` ${text}. ${advice ?? ''}`))));
