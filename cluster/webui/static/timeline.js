// The charts of a history. They are above each other on one time axis, so that an effect is next to its cause.

import {chart, formats} from './chart.js';
import {h} from './dom.js';
import {counted, number} from './format.js';
import {meter} from './parts.js';

/** @typedef {import('./chart.js').Values} Values */
/** @typedef {import('./chart.js').Series} Series */
/** @typedef {import('./history.js').History} History */
/** @typedef {{title: string, unit: keyof typeof formats, series: Series[], notes?: string[], total?: string}} Row total: describes the whole period */

/** The colors of the kinds of events, in the order of their rows. @type {Record<string, string>} */
const eventColors = {deployment: 'good', restart: 'bad', problem: 'warn', agent: 'quiet'};

/** @param {string} name @param {Values} values @returns {Series} */
const line = (name, values, color = 'link') => ({name, values, color});

/** @param {string} name @param {Values} values @returns {Series} */
const limit = (name, values) => ({name, values, color: 'quiet', limit: true});

/** @param {Series} series */
const isMeasured = ({values}) => values.some((value) => value !== null);

/** @param {Values} values */
const sum = (values) => values.reduce((/** @type {number} */ total, value) => total + (value ?? 0), 0);

/** @param {Record<string, Values>} of usage or a host */
const pressures = (of) => [line('for CPUs', of.cpu_pressure), line('for memory', of.mem_pressure, 'bad'), line('for disks', of.io_pressure, 'warn')];

/** @param {Record<string, Values>} traffic @returns {Row[]} */
const trafficRows = (traffic) => [
  {title: 'Latency', unit: 'millis', series: [line('95% of requests', traffic.p95_ms), line('median', traffic.median_ms, 'quiet')]},
  {title: 'Requests per second', unit: 'number', series: [line('all', traffic.request_rate), line('errors (5xx)', traffic.error_rate, 'bad')],
    total: `${number(sum(traffic.requests), 0)} in all, ${counted(sum(traffic.errors), 'error')}`},
];

/** @param {any} host @param {number} i */
const busiestOn = (host, i) => host?.busiest[i] ? `most by ${host.busiest[i]}` : '';

/** Shows a neighbor that takes the CPUs. @param {History} history @returns {Row} */
function fullestHost({times, hosts}) {
  const share = (/** @type {any} */ host, /** @type {number} */ i) => host?.cpus_total[i] ? host.cpus[i] / host.cpus_total[i] : null;
  const fullest = times.map((_, i) => hosts.reduce((a, b) => (share(b, i) ?? -1) > (share(a, i) ?? -1) ? b : a, undefined));
  return {
    title: 'CPUs of the busiest host', unit: 'share', series: [line('used', fullest.map(share))],
    notes: fullest.map((host, i) => host ? `${host.hostname} ${busiestOn(host, i)}` : ''),
  };
}

/** @param {History} history @returns {Row[]} */
const workloadRows = (history, {usage} = history) => [
  {title: 'CPUs', unit: 'number', series: [line('used', usage.cpus), limit('requested', usage.cpus_requested)]},
  fullestHost(history),
  {title: 'Time spent waiting', unit: 'share', series: [...pressures(usage), line('at the CPU limit', usage.throttled, 'quiet')]},
  {title: 'Memory', unit: 'bytes', series: [line('used', usage.mem), limit('requested', usage.mem_requested)]},
  ...usage.disk.some(Boolean) ? [/** @type {Row} */ ({title: 'Volumes', unit: 'bytes', series: [line('used', usage.disk)]})] : [],
];

/** @param {any} host @returns {Row[]} */
const hostRows = (host) => !host ? [] : [
  {title: 'CPUs', unit: 'number', series: [line('used', host.cpus), limit('in all', host.cpus_total)], notes: [...host.busiest.keys()].map((i) => busiestOn(host, i))},
  {title: 'Time spent waiting', unit: 'share', series: pressures(host)},
  {title: 'Memory', unit: 'bytes', series: [line('used', host.mem), limit('in all', host.mem_total)]},
  {title: 'Disk', unit: 'bytes', series: [line('used', host.disk), limit('in all', host.disk_total)]},
];

/** @param {[string, string][]} entries their names and classes */
const legend = (entries) => h('small', {class: 'legend'}, entries.map(([name, kind]) => h('span', null, h('i', {class: kind}), name)));

/**
 * Returns the charts, or null without any sample. The figure of a chart is its highest value in the selected range, or else in the period.
 * @param {History} history @param {boolean} isHost
 * @param {import('./chart.js').Range|undefined} selected @param {(range: import('./chart.js').Range) => void} select
 */
export function timeline(history, isHost, selected, select) {
  const {times, interval, incomplete, traffic, events = []} = history;
  const rows = [...traffic ? trafficRows(traffic) : [], ...isHost ? hostRows(history.hosts[0]) : workloadRows(history)]
    .filter(({series}) => series.some(isMeasured));
  if (rows.length === 0) return null;
  const kinds = Object.keys(eventColors);
  const marks = events.map(({kind, time, end, text}) => ({time, end, text, color: eventColors[kind] ?? 'quiet', row: Math.max(0, kinds.indexOf(kind))}));
  const common = {times, interval, incomplete, selected, marks};
  const inRange = [...times.keys()].filter((i) => !selected || times[i] + interval > selected[0] && times[i] < selected[1]);

  /** @param {Row} row @param {number} place */
  function show({title, unit, series: all, notes, total}, place) {
    const series = all.filter(isMeasured);
    const [first, bound] = [series[0].values, series.find((one) => one.limit)];
    const peak = inRange.reduce((a, b) => (first[b] ?? -1) >= (first[a] ?? 0) ? b : a, -1);
    const [value, most] = [first[peak], bound?.values[peak]];
    const text = [' peak', most ? `, ${formats[unit](most)} ${bound?.name}` : '', total && !selected && h('small', {class: 'hits'}, total)];
    return meter(title, typeof value === 'number' ? formats[unit](value) : '–', typeof value === 'number' && text, [
      all.length > 1 && legend(series.map(({name, color, limit}) => [name, limit ? 'limit' : color])),
      chart(title, {...common, unit, series, notes, axis: place === rows.length - 1}, select),
    ]);
  }

  const marked = kinds.filter((kind) => events.some((event) => event.kind === kind));
  /** @type {[string, string][]} */
  const keys = marked.map((kind) => [kind, `mark ${eventColors[kind]}`]);
  if (incomplete.includes(true)) keys.push(['samples missing', 'mark gap']);
  return h('div', {class: 'timeline'},
    h('div', {class: 'meter events'}, h('div', {class: 'name'}, 'Events'), legend(keys), chart('Events', {...common, unit: 'number', series: [], axis: true}, select)),
    rows.map(show));
}
