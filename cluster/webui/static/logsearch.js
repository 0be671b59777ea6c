// Searches the output of all tasks of an app, group or job, including finished ones. The agents filter the lines.

import {Colors} from './ansi.js';
import {h} from './dom.js';
import {time as timeText} from './format.js';
import {readable} from './log.js';
import {heading, notice, shortName} from './parts.js';
import {read} from './request.js';
import {place, remember} from './shell.js';

/** @typedef {{time: number, hostname: string, task_id: string, name: string, stream: string, text: string}} Line */

/** The periods in hours; 0 has no limit. */
const periods = [['1', 'Last hour'], ['6', 'Last 6 hours'], ['24', 'Last day'], ['168', 'Last week'], ['0', 'Any time']];
/** The number of colors in style.css. */
const colors = 8;

/** @param {string} kind app, group, job or task @param {string} id @returns {Page} */
export function logSearch(kind, id) {
  const pre = h('pre', {'data-own': true, tabindex: 0, 'aria-label': `Matching output of ${id}`});
  const setting = (/** @type {string} */ name) => place().query.get(name) ?? (name === 'hours' ? '24' : '');
  /** @type {AbortController|undefined} */
  let current;
  let state = '';
  /** @type {string[]} */
  let problems = [];

  /** @param {Line[]} lines */
  function display(lines) {
    /** @type {Map<string, number>} */
    const numbers = new Map();
    pre.replaceChildren(...lines.map(({time, hostname, task_id: task, name, stream, text}) => {
      if (!numbers.has(task)) numbers.set(task, numbers.size % colors);
      const line = readable(text, new Colors());
      line.prepend(h('b', {class: `of${numbers.get(task)}`, 'data-at': timeText(time), title: `${stream} of ${task} on ${hostname}`},
        `${kind === 'group' ? `${name} ` : ''}${shortName(task)} `));
      return line;
    }));
    pre.scrollTop = pre.scrollHeight;
  }

  /** @param {() => void} changed */
  async function search(changed) {
    current?.abort();
    const {signal} = current = new AbortController();
    // The period ends now, or at the time that the user has chosen.
    const until = Math.floor(Date.parse(setting('until')) / 1000) + 59 || 0;
    const hours = Number(setting('hours'));
    const since = hours > 0 ? (until || Math.floor(Date.now() / 1000)) - 3600 * hours : 0;
    [state, problems] = ['Searching…', []];
    changed();
    try {
      const query = new URLSearchParams({[kind]: id, grep: setting('grep'), since: String(since), until: String(until)});
      const {lines, more, tasks, failures} = await read(`/task-logs?${query}`, {signal});
      const count = (/** @type {number} */ n, /** @type {string} */ what) => `${n} ${what}${n === 1 ? '' : 's'}`;
      state = tasks === 0 ? 'No task has output in this period.' : more ? `The last ${lines.length} matching lines of ${count(tasks, 'task')}. Choose an earlier end to see others.` :
        `${count(lines.length, 'matching line')} in ${count(tasks, 'task')}.`;
      if (failures.length > 0) problems = ['Output can be missing:', ...failures];
      display(lines);
    } catch (error) {
      if (signal.aborted) return;
      [state, problems] = ['', [/** @type {Error} */ (error).message]];
      display([]);
    }
    changed();
  }

  return {
    title: `Search the logs of ${id}`,
    leave: () => current?.abort(),
    show(changed) {
      if (!current) search(changed);
      const submit = (/** @type {any} */ event) => {
        event.preventDefault();
        for (const [name, value] of new FormData(event.currentTarget)) remember(name, String(value));
        search(changed);
      };
      return [
        heading(`Search the logs of ${id}`),
        h('form', {class: 'heading', onsubmit: submit},
          h('input', {type: 'search', name: 'grep', value: setting('grep'), placeholder: 'Regular expression', 'aria-label': 'Regular expression'}),
          h('select', {name: 'hours', 'aria-label': 'Period'}, periods.map(([value, text]) => h('option', {value, selected: value === setting('hours')}, text))),
          'until', h('input', {type: 'datetime-local', name: 'until', value: setting('until'), 'aria-label': 'End of the period', title: 'Empty: now'}),
          h('button', {type: 'submit'}, 'Search'), h('p', {class: 'empty', role: 'status'}, state)),
        h('div', null, problems.length > 0 && notice(problems.join('\n'))),
        pre.isConnected ? pre.cloneNode() : pre,
      ];
    },
  };
}
