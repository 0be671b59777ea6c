// The history of an app, a group or a host: its charts, its worst periods, and the details of a selected range. The address contains the
// period and the range, so that a link shows others the same.

import {formats} from './chart.js';
import {h} from './dom.js';
import {bytes, capital, duration, number, time} from './format.js';
import {apart, breakable, button, link, loading, ofCluster} from './parts.js';
import {prose} from './prose.js';
import {read} from './request.js';
import {mayAnywhere, mayIn} from './rights.js';
import {place, remember} from './shell.js';
import {table} from './table.js';
import {timeline} from './timeline.js';

/** @typedef {import('./chart.js').Range} Range */
/** @typedef {Record<string, import('./chart.js').Values>} Columns */
/** @typedef {{kind: string, time: number, end?: number, name?: string, hostname?: string, text: string}} Event */
/** @typedef {{time: number, end: number, requests: number, errors: number, p95_ms?: number, causes?: string[]}} Spell */
/**
 * @typedef {{interval: number, times: number[], incomplete: boolean[], usage: Columns, traffic?: Columns, hosts: any[],
 *   missing?: {hostname?: string, reason: string}[], workloads?: any[], events?: Event[], worst?: Spell[]}} History in the format of /history
 */
/** @typedef {{app?: string, group?: string, host?: string}} Scope */

/** The periods in seconds. The first is the default. @type {Record<string, number>} */
const periods = {hour: 3600, day: 86400, week: 7 * 86400};

/** The initial number of rows in the tables. */
const first = 5;

const period = () => Object.keys(periods).find((name) => name === place().query.get('period')) ?? 'hour';

/** @returns {Range|undefined} */
function selected() {
  const [from, to] = ['from', 'to'].map((name) => Math.floor(Number(place().query.get(name))));
  return from > 0 && to > from ? [from, to] : undefined;
}

/** "2027-01-09 03:10 – 03:25". @param {Range} range */
function rangeText([from, to]) {
  const [begin, end] = [from, to].map((at) => time(at).slice(0, 16));
  return `${begin} – ${end.slice(0, 10) === begin.slice(0, 10) ? end.slice(11) : end}`;
}

/** Keeps the last response for a path, and reads it again when it is older than some seconds. */
function polled() {
  /** @type {{path: string, asked: number, value?: any, error?: string}} */
  let last = {path: '', asked: 0};
  /** @param {string} path @param {number} seconds @param {() => void} changed */
  return (path, seconds, changed) => {
    if (path !== last.path) last = {path, asked: 0};
    const current = last;
    if (performance.timeOrigin + performance.now() - current.asked > 1000 * seconds) {
      current.asked = Infinity; // until the response, for which the page doesn't wait because a host may be down
      read(path).then((value) => ({value, error: undefined}), ({message}) => ({value: undefined, error: message})).then((result) => {
        Object.assign(current, result, {asked: performance.timeOrigin + performance.now()});
        changed();
      });
    }
    return current;
  };
}

/** @param {string[]} texts */
const hint = (texts) => texts.length > 0 && h('p', {class: 'notice hint'}, texts.join('\n'));

/** Links to the same period and range on the page of an app. @param {string} id */
const appLink = (id) => link(`#/apps${id}?${new URLSearchParams([...place().query].filter(([name]) => ['period', 'from', 'to'].includes(name)))}`, id);

/** @param {Spell[]} rows @param {(range: Range) => void} select @param {() => void} changed */
const spellTable = (rows, select, changed) => rows.length > 0 && table({
  title: 'Worst periods', rows, changed, first, columns: [
    {title: 'Time', cell: ({time, end}) => h('time', null, rangeText([time, end])), by: ({time}) => time},
    {title: 'Latency (95%)', number: true, cell: ({p95_ms: latency}) => latency && formats.millis(latency), by: (spell) => spell.p95_ms ?? 0},
    {title: 'Errors', number: true, cell: ({errors, requests}) => requests > 0 && `${number(errors)} of ${number(requests)}`, by: ({errors}) => errors},
    {title: 'At the same time', cell: ({causes}) => causes?.map((cause) => h('div', null, h('bdi', null, prose(cause))))},
    {title: 'Details', cell: ({time, end}) => button('Select', () => select([time, end]))},
  ],
});

/** @param {any[]} rows @param {() => void} changed */
const workloadTable = (rows, changed) => rows.length > 0 && table({
  title: 'Apps and jobs of the period', rows, changed, first, text: ({name}) => name, columns: [
    {title: 'Name', cell: ({kind, name}) => kind === 'app' ? appLink(name) : `${kind} ${name}`, by: ({name}) => name},
    {title: 'CPUs', number: true, cell: ({cpus = 0}) => number(cpus), by: ({cpus = 0}) => cpus},
    {title: 'Memory', number: true, cell: ({mem = 0}) => bytes(mem), by: ({mem = 0}) => mem},
    {title: 'Restarts', number: true, cell: ({restarts}) => restarts > 0 && number(restarts), by: ({restarts = 0}) => restarts},
    {title: 'Errors', number: true, cell: ({errors, requests}) => requests > 0 && `${number(errors ?? 0)} of ${number(requests)}`, by: ({errors = 0}) => errors},
    {title: 'Latency (95%)', number: true, cell: ({p95_ms: latency}) => latency > 0 && formats.millis(latency), by: (row) => row.p95_ms ?? 0},
  ],
});

/** @param {Event[]} events @param {Range} range @param {() => void} changed */
const eventTable = (events, [from, to], changed) => table({
  title: 'Events in this range', rows: events.filter(({time, end = time}) => time < to && end >= from), changed, first, empty: 'No deployments, restarts or problems.',
  text: ({text}) => text, columns: [
    {title: 'Time', cell: (event) => [h('time', null, time(event.time)), !!event.end && h('small', {class: 'hits'}, `for ${duration(event.end - event.time)}`)]},
    {title: 'Event', cell: ({text}) => h('bdi', null, prose(text))},
    {title: 'Host', cell: ({hostname}) => hostname},
  ],
});

/** @param {{value?: any, error?: string}} found in the format of /request-log @param {Scope} scope @param {() => void} changed */
const requestTable = ({value, error}, scope, changed) => table({
  title: 'Failed and slow requests', rows: /** @type {any[]} */ (value?.requests.toReversed() ?? []), changed, first: 2 * first,
  empty: error ?? (value && 'No request has failed or waited for more than a second.'), above: hint([...value?.failures ?? [], ...value?.notes ?? []]),
  text: (request) => Object.values(request).join(' '), columns: [
    {title: 'Time', cell: (request) => h('time', null, time(Date.parse(request.time) / 1000)), by: (request) => request.time},
    {title: 'Request', cell: ({method, host, path}) => h('bdi', null, method, ' ', breakable(host + path)), by: ({path}) => path},
    {title: 'Status', number: true, cell: ({status}) => h('span', {class: status >= 500 && 'bad'}, status), by: ({status}) => status},
    {title: 'Wait', number: true, cell: (request) => formats.millis(request.wait_ms), by: (request) => request.wait_ms},
    {title: 'App', cell: ({app}) => !scope.app && appLink(app), by: ({app}) => app},
    {title: 'Instance', cell: ({instance}) => instance, by: ({instance}) => instance},
    {title: 'Error', cell: (request) => request.error},
  ],
});

/** Returns the address of the logs for a range. @param {string} logs @param {Range} range */
function logsIn(logs, [from, to]) {
  const [path, query] = logs.split('?');
  const settings = {minutes: String(Math.ceil(to / 60) - Math.floor(from / 60)), until: time(to - 1).slice(0, 16).replace(' ', 'T')};
  return `${path}?${new URLSearchParams({...Object.fromEntries(new URLSearchParams(query)), ...settings})}`;
}

/**
 * Returns the function that shows a history on a page, and keeps it up to date. Only masters have the data.
 * @returns {(scope: Scope, logs: string, changed: () => void) => Node} logs: the address of their page
 */
export function historySection() {
  const [readHistory, readRequests] = [polled(), polled()];

  /** @param {Scope} scope @param {string} logs @param {Event[]} events @param {Range} range @param {() => void} clear @param {() => void} changed */
  function details(scope, logs, events, range, clear, changed) {
    const query = new URLSearchParams({...!scope.app && {group: '/'}, ...scope, since: String(range[0]), until: String(range[1] - 1)});
    const mayRead = scope.app ? mayIn('deployer', scope.app) : mayAnywhere('deployer');
    return h('div', {class: 'range'},
      h('div', {class: 'heading'}, h('h3', null, rangeText(range)), h('a', {class: 'button', href: logsIn(logs, range)}, 'Logs of this range'), button('Clear', clear)),
      eventTable(events, range, changed),
      mayRead ? requestTable(readRequests(`/request-log?${query}`, 30, changed), scope, changed) :
        h('p', {class: 'empty'}, 'Only deployers see the failed and slow requests, because paths can contain tokens.'));
  }

  return (scope, logs, changed) => {
    if (apart) return h('p', null, link(ofCluster(location.hash), 'View the history'), ' on the master’s pages.');
    /** @type {{value?: History, error?: string}} */
    const {value: history, error} = readHistory(`/history?${new URLSearchParams({...scope, since: String(-periods[period()])})}`, period() === 'hour' ? 10 : 60, changed);
    const range = selected();
    /** @param {Range} [range] */
    const select = (range) => {
      remember('from', String(range?.[0] ?? ''));
      remember('to', String(range?.[1] ?? ''));
      changed();
    };
    const choose = (/** @type {string} */ name) => {
      remember('period', name === 'hour' ? '' : name);
      changed();
    };
    const whole = history && button('Select all', () => select([history.times[0], history.times[history.times.length - 1] + history.interval]));
    return h('section', {'aria-label': 'History', 'data-key': 'history', class: 'history'},
      h('div', {class: 'heading'}, h('h2', null, 'History'),
        h('div', {class: 'chips', role: 'group', 'aria-label': 'Period'}, Object.keys(periods).map((name) =>
          h('button', {type: 'button', 'aria-pressed': String(name === period()), onclick: () => choose(name)}, capital(name)))),
        h('p', {class: 'empty'}, 'Select a range in a chart for its logs and slow requests.'), whole),
      !history ? error ? hint([`The history is unavailable. ${error}`]) : loading() : [
        h('div', null, hint((history.missing ?? []).map(({hostname, reason}) => hostname ? `The samples of ${hostname} are missing: ${reason}.` : `${capital(reason)}.`))),
        timeline(history, !!scope.host, range, select) ?? h('p', {class: 'empty'}, 'No samples in this period.'),
        h('div', null, range && details(scope, logs, history.events ?? [], range, () => select(), changed)),
        h('div', null, spellTable(history.worst ?? [], select, changed)),
        h('div', null, !scope.app && workloadTable(history.workloads ?? [], changed)),
      ]);
  };
}
