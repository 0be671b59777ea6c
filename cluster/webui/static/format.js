// Formats values for people.

import {h} from './dom.js';

/** @typedef {{name: string, scalar?: {value: number}}} Resource */
/** @typedef {{cpus: number, gpus: number, mem: number, disk: number}} Amounts */

/** @param {Resource[]} [resources] @returns {Amounts} */
export function amounts(resources = []) {
  /** @type {Amounts} */
  const sum = {cpus: 0, gpus: 0, mem: 0, disk: 0};
  for (const {name, scalar} of resources) if (scalar && name in sum) sum[/** @type {keyof Amounts} */ (name)] += scalar.value;
  return sum;
}

/** Converts resources from endpoints: {"cpus": 1, "ports": "[31000-32000]"}. @param {any} [resources] @returns {Amounts & {ports?: string}} */
export const amountsOf = (resources) => ({cpus: 0, gpus: 0, mem: 0, disk: 0, ...resources});

/** Returns a text such as "1,234.5". Intl.NumberFormat would double the time until a page is first shown. @param {number} value @param {number} [digits] the maximum number of decimal places */
export function number(value, digits = 2) {
  const [whole, part] = String(Number(value.toFixed(digits))).split('.');
  return whole.replace(/\B(?=(\d{3})+$)/g, ',') + (part ? `.${part}` : '');
}

/** "1 host", "2 hosts". @param {number} n @param {string} noun */
export const counted = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;

/** @param {string} text */
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {number} megabytes the unit of mem and disk in Mesos */
export const megabytes = (megabytes) => bytes(megabytes * 2 ** 20);

/** @param {number} value */
export function bytes(value) {
  const units = ['B', 'KB', 'MB', 'GB', 'TB', 'PB'];
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) [value, unit] = [value / 1024, unit + 1];
  return `${number(value, value < 10 ? 1 : 0)} ${units[unit]}`;
}

/** The resources with their own column. @type {{name: keyof Amounts, title: string, format: (value: number) => string}[]} */
export const measured = [
  {name: 'cpus', title: 'CPUs', format: number},
  {name: 'gpus', title: 'GPUs', format: number},
  {name: 'mem', title: 'Memory', format: megabytes},
  {name: 'disk', title: 'Disk', format: megabytes},
];

/** Converts "[31000-31000, 31005-31009]" to "31000, 31005-31009". @param {string} [ranges] */
export const portsText = (ranges = '') => ranges.replace(/[[\]]/g, '').replace(/\b(\d+)-\1\b/g, '$1');

/** @param {Amounts} of */
export const amountsText = (of) => measured.filter(({name}) => of[name] > 0).map(({name, title, format}) => `${title} ${format(of[name])}`).join(', ') || 'none';

/** @param {number|undefined} seconds since the epoch */
export function time(seconds) {
  if (!seconds) return '–';
  const date = new Date(seconds * 1000);
  const pad = (/** @type {number} */ n) => String(n).padStart(2, '0');
  return `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())} ${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}`;
}

/** "3 min", "2 h 5 min". @param {number} seconds */
export function duration(seconds) {
  const parts = /** @type {[number, string][]} */ ([[86400, 'd'], [3600, 'h'], [60, 'min'], [1, 's']]);
  const first = Math.max(0, parts.findIndex(([unit]) => seconds >= unit));
  if (seconds < 1) return `${Math.max(0, Math.floor(seconds))} s`;
  return parts.slice(first, first + 2).map(([unit, name], i) => [Math.floor((i === 0 ? seconds : seconds % parts[first][0]) / unit), name])
    .filter(([n]) => n).map(([n, name]) => `${n} ${name}`).join(' ');
}

/** Returns the time since an event, with the exact time as a tooltip. @param {number|undefined} seconds since the epoch */
export function ago(seconds) {
  if (!seconds) return '–';
  const passed = Date.now() / 1000 - seconds;
  return h('time', {title: time(seconds)}, passed < 10 ? 'just now' : passed < 86400 ? `${duration(passed).replace(/ \d+ s$/, '')} ago` : time(seconds));
}

/** Converts a time of Marathon. @param {string|undefined} text */
export const seconds = (text) => text ? Date.parse(text) / 1000 : undefined;

/** Returns the title for the pages of a daemon. @param {string} name @param {string|undefined} cluster its name, if it has one */
export const daemonOf = (name, cluster) => cluster ? `${name} of ${cluster}` : name;

/** "TASK_RUNNING" is shown as "running". @param {string} state */
export const stateName = (state) => state.replace(/^TASK_/, '').toLowerCase().replaceAll('_', ' ');

/** Returns the category of a state, which determines its colour. @param {string} state */
export function stateKind(state) {
  switch (state) {
    case 'TASK_FAILED': case 'TASK_ERROR': case 'TASK_LOST': case 'TASK_GONE': case 'TASK_GONE_BY_OPERATOR': case 'TASK_DROPPED': return 'bad';
    case 'TASK_UNREACHABLE': case 'TASK_UNKNOWN': case 'TASK_KILLING': return 'warn';
    case 'TASK_FINISHED': case 'TASK_KILLED': return 'over';
  }
  return 'good';
}

/** @param {string} state */
export const isOver = (state) => stateKind(state) === 'over' || stateKind(state) === 'bad';
