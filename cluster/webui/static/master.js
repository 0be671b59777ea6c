// The master's flags and log.

import {call} from './cluster.js';
import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {output} from './output.js';
import {badge, button, heading, link, loading} from './parts.js';
import {at, read, send} from './request.js';
import {may} from './rights.js';
import {table} from './table.js';

/** By their names. @type {Record<string, string>|undefined} */
let flags;

/** The flags don't change while a master is running. */
export const readFlags = async () => flags ??= /** @type {Record<string, string>} */ ((await read('/flags')).flags);

/** Allows line breaks after underscores. @param {string} name */
const flag = (name) => h('code', {class: 'flag'}, `--${name}`.split('_').map((word, i) => [i > 0 && ['_', h('wbr')], h('span', {class: 'whole'}, word)]));

/** @type {Page} */
export const flagList = {
  title: 'Flags', early: true,
  read: readFlags,
  show: (changed) => [heading('Flags', undefined, h('a', {class: 'button', href: '#/log'}, 'Log')), !flags ? loading() : table({
    title: 'All flags', rows: Object.entries(flags).map(([name, value]) => ({name, value})), changed, empty: '', text: ({name, value}) => `${name} ${value}`,
    first: Infinity,
    columns: [{title: 'Flag', cell: ({name}) => flag(name), by: ({name}) => name}, {title: 'Value', cell: ({value}) => h('code', null, value)}],
  })],
};

/** In the format of /masters. @type {{address: string, leading?: boolean, joining?: boolean, present?: boolean}[]|undefined} */
let masters;

async function readMasters() {
  ({members: masters = []} = await read('/masters'));
}

/** @param {string} address */
const remove = (address) => ask({
  title: `Remove the master ${address}?`, button: 'Remove', danger: true, about: 'It no longer counts for the quorum, and can’t return with its former state.',
  async act() {
    const {again} = await (await send('POST', '/change-masters', {remove: address})).json();
    if (again) throw new Error('Another change or an election is in progress. Try again in a few seconds.');
  },
});

/** The masters, in the words of `troupe masters`. @type {Page} */
export const masterList = {
  title: 'Masters', early: true,
  read: readMasters,
  show: (changed) => [heading('Masters'), !masters ? loading() : table({
    title: 'All masters', rows: masters, changed, empty: 'No masters known.',
    columns: [
      {title: 'Address', cell: ({address}) => link(`//${address}/`, address), by: ({address}) => address},
      {title: 'State', cell: ({leading, joining, present}) => leading ? badge('leading', 'good') : joining ? badge('joining', 'warn') : present ? badge('standby', 'good') : badge('missing', 'bad')},
      {title: 'Change', cell: ({address, present}) => !present && may('START_MAINTENANCE', 'STOP_MAINTENANCE') && button('Remove…', () => remove(address), true)},
    ],
  })],
};

const level = () => ask({
  title: 'Increase the log level temporarily', button: 'Increase', about: 'The log level is reset after this time.',
  fields: [
    field('level', 'Level', {options: [['1', 'info'], ['2', 'debug']], value: '1'}),
    field('minutes', 'Duration in minutes', {type: 'number', min: 1, value: 10, required: true}),
  ],
  act: (values) => call({type: 'SET_LOGGING_LEVEL', set_logging_level: {
    level: Number(typed(values, 'level')), duration: {nanoseconds: Number(typed(values, 'minutes')) * 60e9},
  }}),
});

/** @returns {Page} */
export function masterLog() {
  const path = '/master/log';
  const {show, leave} = output(path, (query) => `/files/read?${new URLSearchParams({path, .../** @type {any} */ (query)})}`);
  return {
    title: 'Log', early: true, leave,
    show: (changed) => [heading('Log of this master', undefined, may('SET_LOG_LEVEL') && button('Log level…', level), h('a', {class: 'button', href: '#/flags'}, 'Flags'),
      h('a', {class: 'button', href: at(`/files/download?${new URLSearchParams({path})}`)}, 'Download')), show(changed)],
  };
}
