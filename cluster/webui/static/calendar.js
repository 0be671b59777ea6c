// Shows when jobs are due, by hour or by day. The data is from /calendar.

import {api, chronos, inBothZones, readJobs} from './chronosstate.js';
import {h} from './dom.js';
import {number, time} from './format.js';
import {heading, link, loading, to} from './parts.js';
import {read} from './request.js';

/** The number of jobs per hour or day that are shown by default. */
const atFirst = 40;

/** The start times of the periods that are shown completely. @type {Set<string>} */
const opened = new Set();

const weekdays = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday'];

/** Returns a local date such as "2026-12-21". @param {Date} date */
const dayText = (date) => time(date.getTime() / 1000).slice(0, 10);

/** @param {string|null} text @returns {Date} midnight of that day, or of today */
function midnight(text) {
  const date = /^\d{4}-\d\d-\d\d$/.test(text ?? '') ? new Date(`${text}T00:00:00`) : new Date();
  if (isNaN(date.getTime())) return midnight(null);
  date.setHours(0, 0, 0, 0);
  return date;
}

/** @param {Date} date @param {number} days */
const later = (date, days) => new Date(date.getFullYear(), date.getMonth(), date.getDate() + days);

/** Returns the start of each period and the end of the last one. The length of a day depends on daylight saving time. @param {Date} from @param {boolean} week */
function edges(from, week) {
  if (week) return Array.from({length: 8}, (_, i) => later(from, i));
  const all = [];
  for (let at = from.getTime(); at < later(from, 1).getTime(); at += 3_600_000) all.push(new Date(at));
  return [...all, later(from, 1)];
}

/** @param {URLSearchParams} query @returns {Page} */
export function calendar(query) {
  const week = query.get('show') !== 'day';
  const from = midnight(query.get('from'));
  /** @type {any[]|undefined} */
  let parts;
  const place = (/** @type {string} */ show, /** @type {Date} */ date) => `#/calendar?${new URLSearchParams({show, from: dayText(date)})}`;
  const show = week ? 'week' : 'day';
  const step = week ? 7 : 1;

  /** @param {any} run */
  const due = ({name, first, count, more}) => {
    const job = chronos.jobs.get(name);
    const there = inBothZones(first, job?.zone);
    const often = more ? job?.words || `more than ${count} times` : count > 1 && `${count} times`;
    return h('li', null, h('time', null, time(Date.parse(first) / 1000).slice(11, 16)), ' ', link(to('jobs', name), name),
      (often || there) && h('small', null, ` ${[often, there].filter(Boolean).join(', ')}`));
  };

  /** @param {any} part */
  const section = ({from: begin, runs}) => {
    const date = new Date(begin);
    const all = opened.has(begin) || runs.length <= atFirst + 1;
    const title = week ? [link(place('day', date), weekdays[date.getDay()]), ' ', h('small', null, dayText(date))] : time(date.getTime() / 1000).slice(11, 16);
    return h('section', {class: 'due', 'data-key': begin}, h('h2', null, title), runs.length === 0 ? h('p', {class: 'empty'}, 'Nothing is scheduled.') : h('ul', null,
      (all ? runs : runs.slice(0, atFirst)).map(due),
      !all && h('li', null, h('button', {type: 'button', onclick() { opened.add(begin); dispatchEvent(new Event('done')); }}, `${number(runs.length - atFirst)} more jobs`))));
  };

  return {
    title: 'Calendar',
    async read() {
      const [first, ...rest] = edges(from, week).map((date) => date.toISOString());
      await readJobs();
      ({parts} = await read(`${api}/calendar?${new URLSearchParams([['from', first], ...rest.map((to) => ['to', to])])}`));
    },
    show() {
      const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
      const busy = parts?.filter((part) => week || part.runs.length > 0) ?? [];
      return [
        heading(week ? `${dayText(from)} to ${dayText(later(from, 6))}` : `${weekdays[from.getDay()]} ${dayText(from)}`, undefined,
          h('a', {class: 'button', href: place(show, later(from, -step))}, 'Previous'), h('a', {class: 'button', href: `#/calendar?show=${show}`}, 'Today'),
          h('a', {class: 'button', href: place(show, later(from, step))}, 'Next'), h('a', {class: 'button', href: place(week ? 'day' : 'week', from)}, week ? 'Day' : 'Week')),
        h('p', {class: 'empty'}, `Scheduled jobs from now on, in the time zone ${zone}. Jobs that run after other jobs are not included.`),
        !parts ? loading() : busy.length > 0 ? busy.map(section) : h('p', {class: 'empty'}, 'Nothing is scheduled for this day.'),
      ];
    },
  };
}
