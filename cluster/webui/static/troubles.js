// The problems of the cluster, with the most severe ones first.

import {cluster, hostName} from './cluster.js';
import {h} from './dom.js';
import {ago, counted, number} from './format.js';
import {frameworkPages} from './frameworks.js';
import {badge, breakable, heading, link, loading, to} from './parts.js';
import {at, read} from './request.js';
import {servicesOf} from './services.js';
import {compare} from './table.js';

/**
 * @typedef {{kind: string, severity: string, text: string, observer?: string, since?: number, affected?: string[], affected_count?:
 *   number, next?: string, hosts?: string[], consequences?: Trouble[]}} Trouble
 */

/** @type {Trouble[]|undefined} */
let found;

/** Returns one problem for each cause; undefined until they have been read. */
export const causes = () => found;

/** Returns the problems of some kinds, also those that others have caused. @param {RegExp} kinds */
export const troublesOf = (kinds) => (found ?? []).flatMap((one) => [one, ...one.consequences ?? []]).filter(({kind}) => kinds.test(kind));

export async function readTroubles() {
  found = (await read('/trouble?group=cause')).troubles ?? [];
}

/** The text and colour for each severity. */
const severities = /** @type {Record<string, [string, string]>} */ ({CRITICAL: ['critical', 'bad'], WARNING: ['warning', 'warn'], NOTICE: ['notice', 'over']});

/** @param {string} severity */
export const severityKind = (severity) => severities[severity]?.[1] ?? 'warn';

/** @param {string} severity */
export const severityBadge = (severity) => badge(...severities[severity] ?? [severity, 'warn']);

/**
 * Returns the page of an app or job. Without access through the master, it is at the service's own address.
 * @param {string} kind @param {string} observer of the problem @param {string} hash
 */
function serviceLink(kind, observer, hash) {
  const services = servicesOf(kind);
  const named = services.findIndex(({name}) => name === observer);
  if (named === 0 || named < 0 && services.length === 1) return hash;
  if (named > 0) return at(services[named].path) + hash;
  const own = frameworkPages().find(({name}) => name === observer);
  return own && `${own.url.replace(/\/$/, '')}/${hash}`;
}

/**
 * The pages that answer the same question as a command, and the texts of the links to them.
 * @type {[RegExp, (name: string) => string, (name: string, observer: string) => string|undefined][]}
 */
const answers = [
  [/^troupe (?:why|app show|app promote|app cancel) (\/.+)$/, (id) => `Open app ${id}`,
    (id, observer) => serviceLink('marathon', observer, `#/apps${id}`)],
  [/^troupe job history (.+)$/, (name) => `Open job ${name}`, (name, observer) => serviceLink('chronos', observer, to('jobs', name))],
  [/^troupe batch show (\d+)$/, (id) => `Open batch job ${id}`, (id) => to('batch', id)],
  [/^troupe job list$/, () => 'Open jobs', (_, observer) => serviceLink('chronos', observer, '#/jobs')],
  [/^troupe cat (\S+) stderr$/, () => 'Read its error output', (task) => to('output', task, 'stderr')],
  [/^troupe reactivate (.+)$/, (name) => `Open host ${cluster.agents.get(name)?.host ?? name}`, (name) => {
    const found = [...cluster.agents.values()].find(({id, hostname}) => id === name || hostname === name);
    return found && to('agents', found.id);
  }],
  [/^troupe why ([^/].*)$/, (name) => `See why: ${name}`, (name) => `#/search?${new URLSearchParams({for: name})}`],
  [/^troupe (maintenance(?= )|masters$)/, (page) => `Open ${page}`, (page) => `#/${page}`],
  [/^troupe quota$/, () => 'Open roles', () => '#/roles'],
  [/^troupe trouble --master=([\w.:[\]-]+:\d+)/, (address) => `Open master ${address}`, (address) => `//${address}/`],
];

/**
 * Returns a link to the page that has the same answer as a command. For a shell command on a host, the link shows what the master knows
 * about the host.
 * @param {string} command @param {string} observer @param {string[]} hosts of the problem, as their agents are named
 */
function nextStep(command, observer, hosts) {
  const plain = command.replace(/ -- /, ' ').replace(/'([^']*)'/g, '$1');
  for (const [form, title, page] of answers) {
    const found = form.exec(plain);
    const href = found && page(found[1], observer);
    if (href) return h('a', {href, title: command}, breakable(title(found[1])));
  }
  const [, host] = /^ssh (\S+) /.exec(plain) ?? [];
  return [h('code', {class: 'command'}, command), host && [' ', link(`#/search?${new URLSearchParams({for: hosts.length === 1 ? hosts[0] : host})}`, 'Details')]];
}

/** Links to an affected app or job. @param {string} name such as "app /shop/web" @param {string} observer of the problem */
function affectedLink(name, observer) {
  const [, batchJob] = /^job batch-(\d+)$/.exec(name) ?? [];
  if (batchJob && !servicesOf('chronos').some((service) => service.name === observer)) return link(to('batch', batchJob), name);
  const [, kind, id] = /^(app|job|agent) (\S+)$/.exec(name) ?? [];
  if (kind === 'agent') return `agent ${hostName(id)}`;
  const href = kind && (kind === 'app' ? serviceLink('marathon', observer, `#/apps${id}`) :
    serviceLink('chronos', observer, to('jobs', id)));
  return href ? link(href, name) : name;
}

/** @param {Trouble} trouble @param {boolean} isConsequence @param {boolean} [brief] */
function row({severity, text, observer = '', since, affected = [], affected_count = 0, next, hosts = [], consequences = []},
  isConsequence, brief) {
  return h('tr', isConsequence ? {class: 'consequence'} : null,
    h('td', null, severityBadge(severity)),
    h('td', null, isConsequence && h('small', null, 'as a result: '), h('bdi', null, text),
      brief && consequences.length > 0 && h('small', {class: 'hits'}, 'causes ', link('#/problems', counted(consequences.length, 'more problem'))),
      affected.length > (brief ? 1 : 0) && h('small', {class: 'hits'}, 'affects ',
        affected.toSorted(compare).map((name, i) => [i > 0 && ', ', affectedLink(name, observer)]),
        affected_count > affected.length && ` and ${number(affected_count - affected.length)} more`)),
    h('td', {class: 'wide'}, ago(since)),
    h('td', null, next && nextStep(next, observer, hosts)));
}

/** Returns the table of these problems. @param {Trouble[]} rows @param {boolean} [brief] consequences are only counted, and a single affected object is left out */
export const troubleTable = (rows, brief) => h('div', {class: 'scroll', 'aria-label': 'Problems'}, h('table', {class: 'problems'},
  h('thead', null, h('tr', null, h('th', null, 'Severity'), h('th', null, 'Problem'), h('th', {class: 'wide'}, 'Since'), h('th', null, 'Next step'))),
  h('tbody', null, rows.flatMap((one) => brief ? row(one, false, true) : [row(one, false), ...(one.consequences ?? []).map((other) => row(other, true))]))));

/** Returns a section with the chosen problems, if there are any. @param {(trouble: Trouble) => boolean} chosen */
export function troubles(chosen) {
  const rows = found?.filter((one) => chosen(one) || one.consequences?.some(chosen)) ?? [];
  return rows.length > 0 && h('section', {'aria-label': 'Problems', 'data-key': 'troubles'},
    h('div', {class: 'heading'}, h('h2', null, 'Problems ', h('span', {class: 'count'}, number(rows.length)))), troubleTable(rows));
}

/** @type {Page} */
export const troubleList = {
  title: 'Problems', early: true,
  read: readTroubles,
  show: () => [heading('Problems'), !found ? loading() : found.length === 0 ? h('p', {class: 'empty'}, 'No problems.') : troubleTable(found)],
};
