// Follows the latest output of the tasks with the same name: the instances of an app, or the runs of a job.

import {Colors, withoutEscapes} from './ansi.js';
import {tasksNamed} from './cluster.js';
import {h} from './dom.js';
import {address, follow, list} from './files.js';
import {isOver, time as timeText} from './format.js';
import {readable} from './log.js';
import {Refused} from './request.js';
import {place} from './shell.js';

/** @typedef {import('./cluster.js').Task} Task */
/** @typedef {{task: Task, number: number, left: AbortController, trouble: string, isCut: boolean}} Source isCut: earlier output isn't shown */

/** The maximum numbers of tasks and of lines on the page. */
const [mostTasks, mostLines] = [20, 5000];

/** Returns the class with the color of a task. @param {number} number */
export const colorOf = (number) => `of${number % 8}`;

/** A time in a line; without a time zone, it is the one of the writer. */
const timeForm = /\b(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d(?:[.,]\d+)?) ?(Z|[+-]\d\d:?\d\d)?/;

/** Returns the running tasks, and the last ones that have ended, with the oldest first, and the one that the address selects. @param {string} framework @param {string} name */
function tasksOf(framework, name) {
  const all = tasksNamed(framework, name);
  const running = all.filter((task) => !isOver(task.state)).slice(-mostTasks);
  const ended = all.filter((task) => isOver(task.state)).slice(-Math.max(2, Math.min(5, mostTasks - running.length)));
  const selected = all.filter(({id}) => id === place().query.get('task'));
  return [...new Set([...ended, ...running].slice(selected.length - mostTasks).concat(selected))];
}

/** @param {string} framework @param {string} name @param {() => void} changed */
export function logTail(framework, name, changed) {
  const pre = h('pre', {'data-own': true, 'data-key': 'tail', tabindex: 0, 'aria-label': `Output of ${name}`});
  /** @type {Map<string, Source>} by task ID */
  const sources = new Map();
  /** All lines, in the order of their times. @type {HTMLElement[]} */
  let lines = [];
  /** New lines that are not on the page yet. @type {HTMLElement[]} */
  let fresh = [];
  const timeOf = (/** @type {HTMLElement} */ line) => Number(line.getAttribute('data-time'));

  /** @param {Source} [source] */
  function noteCut(source) {
    if (source?.isCut !== false) return;
    source.isCut = true;
    changed();
  }

  /** Hides the lines of other tasks than the selected one. @param {HTMLElement[]} some */
  function choose(some) {
    const selected = place().query.get('task');
    for (const line of some) line.hidden = !!selected && line.dataset.task !== selected;
  }

  /** Adds new lines to the page. Those that are older than others are inserted before them. */
  function flush() {
    if (fresh.length === 0) return;
    if (lines.every((line) => line.hidden)) changed();
    const atEnd = pre.scrollHeight - pre.scrollTop - pre.clientHeight < 40;
    const last = lines.length > 0 ? timeOf(lines[lines.length - 1]) : 0;
    fresh.sort((a, b) => timeOf(a) - timeOf(b));
    choose(fresh);
    const inOrder = timeOf(fresh[0]) >= last;
    lines.push(...fresh);
    if (!inOrder) lines.sort((a, b) => timeOf(a) - timeOf(b));
    for (const old of lines.splice(0, lines.length - mostLines)) {
      old.remove();
      noteCut(sources.get(old.dataset.task ?? ''));
    }
    if (inOrder) pre.append(...fresh.slice(-mostLines));
    else pre.replaceChildren(...lines);
    fresh = [];
    if (atEnd) pre.scrollTop = pre.scrollHeight;
  }

  /** Reads a file of a task. @param {Source} from @param {string} file @param {number} written when the file was last written, in milliseconds */
  async function read(from, file, written) {
    const {task, number, left} = from;
    let rest = ''; // a line without its end, which is shown until it is continued
    /** @type {HTMLElement|undefined} */
    let unfinished;
    let offset = 0; // of the writer's time zone
    let [time, severity] = [0, 0];
    const colors = new Colors();
    const path = `/frameworks/${task.framework}/executors/${task.executor || task.id}/runs/latest/${file}`;
    const source = `${number} ${file}`;
    const remove = (/** @type {(line: HTMLElement) => boolean} */ matches) => {
      for (const line of lines.filter(matches)) line.remove();
      [lines, fresh] = [lines, fresh].map((some) => some.filter((line) => !matches(line)));
    };
    /** Is also called after a lost connection. @param {number} skipped */
    const begin = (skipped) => {
      rest = '';
      remove((line) => line.dataset.source === source);
      if (skipped > 0) noteCut(from);
    };
    /** @param {string} text @param {[number, number][]} [recorded] */
    const add = (text, recorded) => {
      if (rest) remove((line) => line === unfinished);
      const parts = (rest + text).split('\n');
      rest = parts.at(-1) ?? '';
      if (!rest) parts.pop();
      const times = parts.map((part) => timeForm.exec(withoutEscapes(part.slice(0, 200))));
      const local = times.findLast((found) => found && !found[3]);
      if (local) offset = Math.round((written - Date.parse(`${local[1]}T${local[2].replace(',', '.')}Z`)) / 900_000) * 900_000;
      const first = times.find(Boolean);
      const seconds = new Map(recorded);
      let second = recorded?.[0][1];
      for (const [i, part] of parts.entries()) {
        second = seconds.get(i) ?? second;
        const found = times[i] ?? (i === 0 ? first : undefined); // Lines without a time belong to the one before.
        const own = found && Date.parse(`${found[1]}T${found[2].replace(',', '.')}${found[3] ?? 'Z'}`) + (found[3] ? 0 : offset);
        if (second) { // A line's own time only orders it within the recorded second.
          time = Math.max(1000 * second, ...[time, own || 0].filter((at) => Math.floor(at / 1000) === second));
        } else if (own) time = own;
        else if (!first) time = written;
        const line = readable(part, colors);
        if (/^\s+\S/.test(withoutEscapes(part))) line.setAttribute('data-severity', String(severity));
        severity = Number(line.getAttribute('data-severity'));
        line.className = ['', 'warn', 'bad'][severity];
        line.setAttribute('data-time', String(time || written));
        line.setAttribute('data-source', source);
        line.setAttribute('data-task', task.id);
        line.prepend(h('b', {class: colorOf(number), 'data-at': second && timeText(second).slice(11), title: second && timeText(second)}, `${number + 1} `));
        fresh.push(line);
      }
      unfinished = fresh.at(-1);
      written = Date.now(); // The first text was written before.
    };
    const where = (/** @type {Record<string, string|number>} */ query) => address(task.agent, 'read', {path, times: 'true', ...query});
    await follow(where, left.signal, {begin, add}, Math.ceil((256 << 10) / sources.size), 1000 * Math.max(1, sources.size / 4));
  }

  /** Reads a file until the page is left. The agent creates it when the task starts. @param {Source} source @param {string} name */
  async function keepReading(source, name) {
    const {task, left} = source;
    while (!left.signal.aborted) {
      try {
        const files = await list(task.agent, `/frameworks/${task.framework}/executors/${task.executor || task.id}/runs/latest`);
        source.trouble = '';
        const file = files.find(({path}) => path.endsWith(`/${name}`));
        if (files.some(({path}) => path.endsWith(`/${name}.1`))) noteCut(source); // It was rotated.
        if (file) await read(source, name, file.mtime * 1000);
      } catch (error) {
        source.trouble = /** @type {any} */ (error).status === 404 ? 'no output' : /** @type {Error} */ (error).message;
        changed();
        if (isOver(task.state) && error instanceof Refused) return;
      }
      await new Promise((resolve) => setTimeout(resolve, 2000));
    }
  }

  const timer = setInterval(flush, 250);
  return {
    pre,
    leave() {
      clearInterval(timer);
      for (const source of sources.values()) source.left.abort();
    },
    /** Begins to read new tasks, and returns what the page shows of the selected ones. */
    update() {
      const wanted = tasksOf(framework, name);
      for (const task of wanted.filter(({id}) => !sources.has(id))) {
        const source = {task, number: sources.size, left: new AbortController(), trouble: '', isCut: false};
        sources.set(task.id, source);
        for (const name of ['stdout', 'stderr']) keepReading(source, name);
      }
      const selected = place().query.get('task');
      const all = [...sources.values()];
      const current = all.filter(({task}, i) => i >= all.length - mostTasks || task.id === selected);
      for (const old of all) if (!current.includes(old)) old.left.abort(); // An app that keeps failing has more and more.
      const shown = current.filter(({task}) => !selected || task.id === selected);
      choose(lines);
      const lacksTasks = !selected && tasksNamed(framework, name).length > current.length;
      return {current, shown, isEmpty: lines.every((line) => line.hidden), isCut: lacksTasks || shown.some(({isCut}) => isCut)};
    },
  };
}
