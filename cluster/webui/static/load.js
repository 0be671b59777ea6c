// What all processes on the hosts really use. Allocated resources only count what tasks have requested.

import {chart} from './chart.js';
import {diskOf, readDisks, selecting} from './disks.js';
import {h} from './dom.js';
import {bytes, number} from './format.js';
import {bar, meter} from './parts.js';
import {read} from './request.js';

/** @typedef {{cpus: number, cpus_total: number, mem: number, mem_total: number}} Load */

/** The maximum number of hosts that the master measures for one request. */
export const maxMeasured = 200;

/** In the format of /host-usage, with its query. @type {{query: string, hosts: Record<string, Load>, samples: (Load & {time: number})[], interval: number}|undefined} */
let found;
let lastRequest = {query: '', time: 0};

/** Measures some agents, or all. Those that don't respond have no values. @param {string[]} agents */
export async function readLoad(...agents) {
  const query = selecting(agents);
  if (query === lastRequest.query && Date.now() - lastRequest.time < 10_000) return;
  if (Date.now() - lastRequest.time > 30_000) found = undefined; // It is from an earlier visit.
  lastRequest = {query, time: Date.now()};
  const [response] = await Promise.all([read(`/host-usage${query}`).catch(() => undefined), readDisks(...agents)]);
  if (query === lastRequest.query) found = response && {...response, query};
}

/** @param {number} [used] @param {number} [total] */
const fraction = (used = 0, total = 0) => total > 0 ? used / total : undefined;

/** The used fractions of a host. @type {{title: string, share: (agent: string) => number|undefined}[]} */
export const loads = [
  {title: 'CPUs', share: (agent) => fraction(found?.hosts[agent]?.cpus, found?.hosts[agent]?.cpus_total)},
  {title: 'Memory', share: (agent) => fraction(found?.hosts[agent]?.mem, found?.hosts[agent]?.mem_total)},
  {title: 'Disk', share: (agent) => fraction(diskOf(agent)?.used_bytes, diskOf(agent)?.total_bytes)},
];

/** Returns the cell of a table. @param {number|undefined} share */
export const percentage = (share) => share !== undefined && h('span', {class: 'share'}, `${number(100 * share, 0)}%`, bar(share));

/** Returns the charts of the last hour for all hosts, if these were measured. */
export function loadCharts() {
  if (found?.query !== '' || found.samples.length === 0) return null;
  const {hosts, samples, interval} = found;
  const used = (/** @type {string} */ title, /** @type {'cpus'|'mem'} */ name) => {
    const [format, total] = [name === 'mem' ? bytes : number, /** @type {const} */ (`${name}_total`)];
    const sum = (/** @type {keyof Load} */ key) => format(Object.values(hosts).reduce((sum, host) => sum + host[key], 0), 1);
    return meter(title, sum(name), ` of ${sum(total)} used`, chart(title, {
      unit: name === 'mem' ? 'bytes' : 'number', times: samples.map(({time}) => time), interval, axis: true, series: [
        {name: 'used', values: samples.map((one) => one[name]), color: 'link'},
        {name: 'in all', values: samples.map((one) => one[total]), color: 'quiet', limit: true},
      ],
    }));
  };
  return h('div', {class: 'meters', 'data-key': 'load'}, used('CPUs', 'cpus'), used('Memory', 'mem'));
}
