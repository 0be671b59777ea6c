// Searches all output of an app, group or job, including that of finished tasks. The agents filter the lines.

import {Colors} from './ansi.js';
import {h} from './dom.js';
import {counted, number, time as timeText} from './format.js';
import {levelPatterns, readable} from './log.js';
import {colorOf} from './logtail.js';
import {button, shortName} from './parts.js';
import {read} from './request.js';
import {place, remember} from './shell.js';

/** @typedef {{time: number, hostname: string, task_id: string, name: string, stream: string, text: string}} Line */

/** The number of lines in the master's response at first, and at most. */
const firstLines = 1000;
export const mostLines = 10_000;

/** Whether only the level filters the lines. Indented ones, such as those of a stack, then belong to the line before them. */
const isByLevel = () => !place().query.get('words') && Number(place().query.get('severity')) > 0;

/** Returns the parameters of /task-logs for the settings in the address. Filters ignore case. */
function parameters() {
  const {query} = place();
  // The period ends now, or at the minute that the user has chosen.
  const until = Math.floor(Date.parse(query.get('until') ?? '') / 1000) + 59 || 0;
  const minutes = Number(query.get('minutes'));
  const since = minutes > 0 ? (until || Math.floor(Date.now() / 1000)) - 60 * minutes : 0;
  const grep = query.get('words') || levelPatterns[Number(query.get('severity'))];
  return {grep: grep ? `(?i)${grep}` : '', indented: String(isByLevel()), since: String(since), until: String(until), last: query.get('last') ?? String(firstLines)};
}

/**
 * @param {() => Record<string, string>} scope returns the parameters that select tasks
 * @param {(line: Line) => boolean} belongs whether a line is from the wanted tasks, if the scope selects more
 * @param {() => void} changed
 */
export function logSearch(scope, belongs, changed) {
  const pre = h('pre', {'data-own': true, 'data-key': location.hash, tabindex: 0, 'aria-label': 'Matching output'});
  const left = new AbortController();
  /** @type {any} */
  let state = 'Searching…';
  /** @type {string[]} */
  let problems = [];
  let shown = '';

  /** @param {Line[]} lines */
  function display(lines) {
    const least = Number(place().query.get('severity'));
    const [tasks, hasNames] = [[...new Set(lines.map((line) => line.task_id))], 'group' in scope()];
    const atEnd = pre.scrollHeight - pre.scrollTop - pre.clientHeight < 40;
    /** The severity of the last line of each stream. @type {Map<string, string|undefined>} */
    const last = new Map();
    const inherits = isByLevel();
    pre.replaceChildren(...lines.map(({time, hostname, task_id: task, name, stream, text}) => {
      const line = readable(text, new Colors());
      if (inherits && /^[ \t]/.test(text)) line.dataset.severity = last.get(task + stream) ?? line.dataset.severity;
      last.set(task + stream, line.dataset.severity);
      line.prepend(h('b', {class: colorOf(tasks.indexOf(task)), 'data-at': timeText(time), title: `${stream} of ${task} on ${hostname}`},
        `${hasNames ? `${name} ` : ''}${shortName(task)} `));
      return line;
    }).filter((line) => Number(line.dataset.severity) >= least));
    if (atEnd) pre.scrollTop = pre.scrollHeight;
  }

  /** @param {number} searched the number of lines in a response that omits earlier ones */
  const earlier = (searched) => searched >= mostLines ? 'Choose an earlier end or another filter to see them.' : button('Load earlier lines', () => {
    remember('last', String(mostLines));
    changed();
  });

  async function search() {
    const {lines, more, tasks, failures} = await read(`/task-logs?${new URLSearchParams({...scope(), ...parameters()})}`, {signal: left.signal});
    const text = JSON.stringify(lines);
    if (text !== shown) display(lines.filter(belongs)); // Otherwise, the user's selection stays.
    shown = text;
    const count = pre.children.length;
    problems = failures.length > 0 ? ['Output can be missing:', ...failures] : [];
    state = tasks === 0 ? 'No task has output in this period.' : more ? [`The last ${number(count)} matching lines. Earlier ones aren’t shown. `, earlier(lines.length)] :
      `${counted(count, 'matching line')} in ${counted(tasks, 'task')}.`;
  }

  /** Repeats the search. The interval increases with its duration. */
  async function keepOn() {
    await new Promise((resolve) => setTimeout(resolve, 300)); // The user may still be typing.
    while (!left.signal.aborted) {
      const began = performance.now();
      if (!document.hidden) {
        await search().catch(({message}) => {
          [state, problems, shown] = ['', [message], ''];
          pre.replaceChildren();
        });
        changed();
      }
      await new Promise((resolve) => setTimeout(resolve, Math.max(3000, 50 * (performance.now() - began))));
    }
  }

  keepOn();
  return {pre, leave: () => left.abort(), update: () => ({state, problems})};
}
