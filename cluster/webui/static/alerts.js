// The receivers of notifications, the silences, and the problems of the last week.

import {h} from './dom.js';
import {ago, duration, number, time} from './format.js';
import {badge, heading} from './parts.js';
import {read} from './request.js';
import {table} from './table.js';
import {severityBadge} from './troubles.js';

/** @typedef {{name: string, type: string, group: string, severity?: string, events?: string[], email?: string[], host: string, delivered?: number, failing_since?: number, error?: string, waiting?: number, paused_by?: string, rejected?: string}} Receiver */
/** @typedef {{group: string, target?: string, until: number, creator?: string}} Silence */
/** @typedef {{trouble: {severity: string, summary: string}, started: number, ended?: number}} Problem */

/** @type {{receivers?: Receiver[], silences?: Silence[], problems?: Problem[]}} */
let listed = {};

/** @param {Receiver} receiver */
function status({paused_by, error, rejected, waiting = 0, delivered}) {
  if (paused_by) return [badge('paused', 'bad'), h('small', {class: 'hits'}, `A critical problem can’t be sent to ${paused_by}.`)];
  if (error) return [badge('failing', 'bad'), h('small', {class: 'hits'}, h('bdi', null, error), waiting > 0 && `; ${number(waiting)} waiting`)];
  if (rejected) return [badge('incomplete', 'bad'), h('small', {class: 'hits'}, h('bdi', null, rejected))];
  return delivered ? [badge('delivered', 'good'), ' ', ago(delivered)] : 'no notification yet';
}

/** @param {Receiver} receiver */
const filters = ({severity, events = []}) => severity ? [severity === 'CRITICAL' ? 'critical problems' : 'all problems', ...events].join(', ') : 'heartbeats';

/** @param {Receiver} receiver */
const destination = ({type, email, host}) => `${type}: ${email?.join(', ') ?? host}`;

/** @param {Problem} problem */
const length = ({started, ended = Date.now() / 1000}) => ended - started;

/** @type {import('./shell.js').Page} */
export const alertsPage = {
  title: 'Alerts',
  async read() {
    listed = await read('/alerts?history=true');
  },
  show: (changed) => [heading('Alerts'), table({
    title: 'Receivers', rows: listed.receivers ?? [], changed, stacked: true,
    empty: 'Nobody is notified of problems. Add a receiver with “troupe alert add”.',
    text: (receiver) => `${receiver.name} ${destination(receiver)} ${receiver.group}`,
    columns: [
      {title: 'Name', cell: (receiver) => receiver.name, by: (receiver) => receiver.name},
      {title: 'To', cell: (receiver) => h('bdi', null, destination(receiver))},
      {title: 'Group', cell: (receiver) => receiver.group, by: (receiver) => receiver.group},
      {title: 'Gets', cell: filters},
      {title: 'Status', cell: status},
    ],
  }), listed.silences && table({
    title: 'Silences', rows: listed.silences, changed, stacked: true, empty: 'No silences.',
    text: (silence) => `${silence.target ?? ''} ${silence.group}`,
    columns: [
      {title: 'Target', cell: (silence) => h('bdi', null, silence.target ?? 'all problems')},
      {title: 'Receivers in', cell: (silence) => silence.group},
      {title: 'Until', cell: (silence) => time(silence.until), by: (silence) => silence.until},
      {title: 'Creator', cell: (silence) => h('bdi', null, silence.creator ?? '')},
    ],
  }), table({
    title: 'Problems of the last week', rows: listed.problems ?? [], changed, stacked: true,
    empty: 'No problem has lasted a minute.',
    text: (problem) => problem.trouble.summary,
    columns: [
      {title: 'Severity', cell: (problem) => severityBadge(problem.trouble.severity), by: (problem) => problem.trouble.severity},
      {title: 'Problem', cell: (problem) => h('bdi', null, problem.trouble.summary)},
      {title: 'Started', cell: (problem) => time(problem.started), by: (problem) => problem.started},
      {title: 'Ended', cell: (problem) => problem.ended ? time(problem.ended) : badge('ongoing', 'warn'), by: (problem) => problem.ended ?? Infinity},
      {title: 'Duration', cell: (problem) => duration(length(problem)), by: length},
    ],
  })],
};
