// The problems of the cluster, with the most severe ones first.

import {cluster, hostName} from './cluster.js';
import {ask} from './dialog.js';
import {h} from './dom.js';
import {ago, counted, number} from './format.js';
import {frameworkPages} from './frameworks.js';
import {badge, breakable, heading, link, loading, to} from './parts.js';
import {prose} from './prose.js';
import {at, read, send} from './request.js';
import {mayIn} from './rights.js';
import {servicesOf} from './services.js';
import {perform} from './snapshots.js';
import {searchFor, targetOf} from './steps.js';
import {compare} from './table.js';

/**
 * @typedef {{kind: string, severity: string, text: string, observer?: string, since?: number, affected?: string[], affected_count?:
 *   number, next?: string, step?: import('./steps.js').Step, hosts?: string[], consequences?: Trouble[]}} Trouble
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

/** Returns a link to the page for a problem's step. A command for a shell gets a link to what the master knows of its agent. @param {Trouble} trouble */
function nextStep({kind, step, next, observer = '', hosts = []}) {
  const target = step && targetOf(step);
  const href = target?.service && target.href ? serviceLink(target.service, observer, target.href) : target?.href;
  if (target && href) return h('a', {href, title: next}, breakable(target.title));
  const hasAgent = kind.startsWith('agent_') || [...cluster.agents.values()].some(({hostname}) => hostname === hosts[0]);
  return next && [h('code', {class: 'command'}, next), hosts.length > 0 && hasAgent && [' ', h('a', {href: searchFor(hosts[0]).href}, 'Details')]];
}

/** The dialogs for the steps that no other page has. @returns {import('./steps.js').Changes} */
const remedies = () => !mayIn('admin', '/') ? {} : {
  'forget': (service, host) => ask({
    title: `Forget ${service === 'lb' ? 'the load balancer' : service} on ${host}?`, button: 'Forget',
    about: 'It is no longer reported as missing. If it connects again, it is monitored again.',
    act: () => service === 'lb' ? send('DELETE', `/v2/balancers/${encodeURIComponent(host)}`) : send('POST', `/forget-service?${new URLSearchParams({service, host})}`),
  }),
  'snapshot accept': (volume) => ask({
    title: `Accept the present files of ${volume}?`, button: 'Accept', danger: true, about: 'This ends the problem. Its earlier snapshots expire as usual.',
    act: () => perform('accept', {volume}),
  }),
  'snapshot decline': () => ask({
    title: 'Decline snapshots?', button: 'Decline', danger: true, about: 'The reminder ends. Data is lost with the disk of its host.',
    act: () => perform('decline', {}),
  }),
};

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
function row(trouble, isConsequence, brief) {
  const {severity, text, observer = '', since, affected = [], affected_count = 0, consequences = []} = trouble;
  return h('tr', isConsequence ? {class: 'consequence'} : null,
    h('td', null, severityBadge(severity)),
    h('td', null, isConsequence && h('small', null, 'as a result: '), h('bdi', null, prose(text, remedies())),
      brief && consequences.length > 0 && h('small', {class: 'hits'}, 'causes ', link('#/problems', counted(consequences.length, 'more problem'))),
      affected.length > (brief ? 1 : 0) && h('small', {class: 'hits'}, 'affects ',
        affected.toSorted(compare).map((name, i) => [i > 0 && ', ', affectedLink(name, observer)]),
        affected_count > affected.length && ` and ${number(affected_count - affected.length)} more`)),
    h('td', null, ago(since)),
    h('td', null, nextStep(trouble)));
}

/** Returns the table of these problems. @param {Trouble[]} rows @param {boolean} [brief] consequences are only counted, and a single affected object is left out */
export const troubleTable = (rows, brief) => h('div', {class: 'scroll', 'aria-label': 'Problems'}, h('table', {class: 'problems'},
  h('thead', null, h('tr', null, h('th', null, 'Severity'), h('th', null, 'Problem'), h('th', null, 'Since'), h('th', null, 'Next step'))),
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
