// Machines with scheduled or current maintenance.

import {call, cluster} from './cluster.js';
import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {duration, time} from './format.js';
import {badge, button, heading, loading} from './parts.js';
import {may} from './rights.js';
import {table} from './table.js';

/** @typedef {{hostname?: string, ip?: string}} Machine */
/** @typedef {{id: Machine, state: string, start?: number, seconds?: number, answers: any[]}} Row */

/** @type {any[]} */
let windows = [];
/** @type {Row[]|undefined} */
let machines;

/** @param {Machine} machine */
const nameOf = ({hostname, ip}) => hostname || ip || '';
/** Returns the same key for all notations of a machine. @param {Machine} machine */
const keyOf = ({hostname = '', ip = ''}) => `${hostname.toLowerCase()} ${ip}`;

async function readMachines() {
  const [schedule, status] = await Promise.all(['GET_MAINTENANCE_SCHEDULE', 'GET_MAINTENANCE_STATUS'].map(async (type) => (await call({type})).json()));
  windows = schedule.get_maintenance_schedule.schedule.windows ?? [];
  const {draining_machines = [], down_machines = []} = status.get_maintenance_status.status;
  const down = new Set(down_machines.map(keyOf));
  const answers = new Map(draining_machines.map((/** @type {any} */ {id, statuses}) => [keyOf(id), statuses]));
  machines = windows.flatMap(({machine_ids, unavailability: {start, duration}}) => machine_ids.map((/** @type {Machine} */ id) => ({
    id, start: start.nanoseconds / 1e9, seconds: duration && (duration.nanoseconds ?? 0) / 1e9, state: down.has(keyOf(id)) ? 'down' : 'scheduled', answers: answers.get(keyOf(id)) ?? [],
  })));
}

/** @param {any[]} windows */
const update = (windows) => call({type: 'UPDATE_MAINTENANCE_SCHEDULE', update_maintenance_schedule: {schedule: {windows}}});

/** Returns the machines with these host names. @param {string} text host names @returns {Machine[]} */
function machinesOf(text) {
  const agents = [...cluster.agents.values()];
  return [...new Set(text.split(/[\s,]+/).filter(Boolean))].map((host) => {
    const agent = agents.find((agent) => [agent.host, agent.hostname, agent.ip].includes(host));
    if (!agent) throw new Error(`No agent is registered on “${host}”. The “Hosts” page lists all hosts.`);
    return {hostname: agent.hostname, ip: agent.ip};
  });
}

/** Formats a date for a time input: local, without seconds. @param {Date} date */
const local = (date) => new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

/** How long the form may take to fill in with a start of now, in milliseconds. */
const startTolerance = 10 * 60_000;

const plan = () => ask({
  title: 'Schedule maintenance', button: 'Schedule',
  about: 'Frameworks are notified, so that they can move their tasks. Tasks keep running until maintenance starts.',
  fields: [
    field('hosts', 'Hosts', {rows: 2, required: true, hint: 'Names as on the “Hosts” page, separated by spaces or lines.'}),
    field('start', 'Start', {type: 'datetime-local', value: local(new Date(Date.now() + 3600_000)), required: true}),
    field('hours', 'Duration in hours', {type: 'number', min: 0, step: 'any', value: 1, hint: 'Empty: open-ended.'}),
  ],
  async act(values) {
    const ids = machinesOf(typed(values, 'hosts'));
    const [start, hours] = [new Date(typed(values, 'start')).getTime(), typed(values, 'hours')];
    if (start < Date.now() - startTolerance) throw new Error('“Start” is in the past.');
    if (hours && Number(hours) * 60 < 1) throw new Error('“Duration in hours” must be at least one minute. Leave it empty for open-ended maintenance.');
    await readMachines();
    await update([...windows, {machine_ids: ids, unavailability: {
      start: {nanoseconds: start * 1e6}, ...hours && {duration: {nanoseconds: Math.round(Number(hours) * 3600) * 1e9}},
    }}]);
  },
});

/** @param {Row} row */
const cancel = ({id}) => ask({
  title: `Cancel maintenance of ${nameOf(id)}?`, button: 'Cancel maintenance',
  async act() {
    await readMachines();
    await update(windows.map((window) => ({...window, machine_ids: window.machine_ids.filter((/** @type {Machine} */ machine) => keyOf(machine) !== keyOf(id))}))
      .filter((window) => window.machine_ids.length > 0));
  },
});

/** @param {Row} row */
const begin = ({id}) => ask({
  title: `Start maintenance of ${nameOf(id)}?`, danger: true, button: 'Start maintenance',
  about: 'Agents on this machine shut down with all their tasks, and can’t register until maintenance ends.',
  act: () => call({type: 'START_MAINTENANCE', start_maintenance: {machines: [id]}}),
});

/** @param {Row} row */
const end = ({id}) => ask({
  title: `End maintenance of ${nameOf(id)}?`, button: 'End maintenance', about: 'Agents on this machine can register again. They must be started on the host.',
  act: () => call({type: 'STOP_MAINTENANCE', stop_maintenance: {machines: [id]}}),
});

/** @type {Page} */
export const maintenance = {
  title: 'Maintenance', read: readMachines,
  show: (changed) => [heading('Maintenance', undefined, may('UPDATE_MAINTENANCE_SCHEDULE') && button('Schedule maintenance…', plan)), !machines ? loading() : table({
    title: 'Machines', rows: machines, changed, text: (row) => `${row.id.hostname} ${row.id.ip} ${row.state}`, empty: 'No scheduled or current maintenance.',
    columns: [
      {title: 'Host', cell: ({id}) => nameOf(id), by: ({id}) => nameOf(id)},
      {title: 'State', cell: ({state}) => badge(state, state === 'down' ? 'over' : 'warn'), by: ({state}) => state},
      {title: 'Start', cell: ({start}) => time(start), by: ({start}) => start},
      {title: 'Duration', cell: ({seconds}) => seconds === undefined ? 'open-ended' : duration(seconds), by: ({seconds}) => seconds},
      {title: 'Framework responses', cell: ({answers}) => answers.map(({status}) => status.toLowerCase()).join(', ') || '–'},
      {title: 'Change', cell: (row) => h('span', {class: 'actions'}, row.state === 'down' ? may('STOP_MAINTENANCE') && button('End maintenance…', () => end(row)) :
        [may('START_MAINTENANCE') && button('Start maintenance…', () => begin(row), true), may('UPDATE_MAINTENANCE_SCHEDULE') && button('Cancel…', () => cancel(row))])},
    ],
  })],
};
