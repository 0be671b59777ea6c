// The requests that the built-in load balancers have received for an app.

import {chart} from './chart.js';
import {h} from './dom.js';
import {number, time} from './format.js';
import {meter} from './parts.js';

/** @typedef {{interval: number, times: number[], requests: number[], errors: number[], medianMillis: number[], p95Millis: number[]}} Traffic */

/** @param {Traffic} traffic @param {number[]} deployments their times, in milliseconds */
export function trafficCharts({interval, times, requests, errors, medianMillis, p95Millis}, deployments) {
  const created = Math.min(...deployments); // Earlier requests were for a deleted app with the same ID.
  const all = [...times.keys()].filter((i) => times[i] * 1000 > created);
  const busy = all.filter((i) => requests[i] > 0);
  const sum = (/** @type {number[]} */ counts) => all.reduce((total, i) => total + counts[i], 0);
  const [last, lastBusy] = [all[all.length - 1], busy[busy.length - 1]];
  const latest = time(times[last]).slice(11, 16);
  /** @param {string} title @param {string} figure @param {string} text @param {number[]} indexes @param {(i: number) => number} value @param {string} [kind] */
  function series(title, figure, text, indexes, value, kind = '') {
    const plot = chart(title, {unit: 'number', points: indexes.map((i) => ({at: times[i] * 1000, value: value(i), limit: 0})), step: interval * 1000, limit: '', deployments});
    plot?.setAttribute('aria-label', `${title}: up to ${number(Math.max(...indexes.map(value)))}`); // The default label names a limit.
    return meter(title, figure, ` ${text}`, plot, kind);
  }
  return all.length > 0 && h('section', {'aria-label': 'Traffic in the last hour', 'data-key': 'traffic'},
    h('div', {class: 'heading'}, h('h2', null, 'Traffic in the last hour'), busy.length > 0 && h('small', {class: 'legend'}, h('span', {class: 'deployment'}, 'deployment'))),
    busy.length === 0 ? h('p', {class: 'empty'}, 'No requests.') : h('div', {class: 'meters large traffic'},
      series('Requests per second', number(requests[last] / interval), `at ${latest}; ${number(sum(requests))} in all`, all, (i) => requests[i] / interval),
      series('Errors (5xx) per second', number(errors[last] / interval), `at ${latest}; ${number(sum(errors))} in all (${number(100 * sum(errors) / sum(requests), 1)}%)`, all, (i) => errors[i] / interval, 'errors'),
      series('Latency in ms', number(p95Millis[lastBusy]), `for 95% of requests, median ${number(medianMillis[lastBusy])}`, busy, (i) => p95Millis[i])));
}
