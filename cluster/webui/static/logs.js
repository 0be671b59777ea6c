// The output of all tasks with the same name in one view: the instances of an app, or the runs of a job.

import {Colors, withoutEscapes} from './ansi.js';
import {tasksNamed} from './cluster.js';
import {h} from './dom.js';
import {address, follow, list} from './files.js';
import {isOver, stateName, time as timeText} from './format.js';
import {Log, readable} from './log.js';
import {heading, instanceLink, link, logSearchLink, shortName, stateBadge, to} from './parts.js';
import {Refused} from './request.js';
import {ownerOf} from './services.js';
import {place} from './shell.js';
import {hostOf} from './tasks.js';

/** @typedef {import('./cluster.js').Task} Task */
/** @typedef {{task: Task, number: number, left: AbortController, trouble: string}} Source */

/** The maximum numbers of tasks and of lines on the page. */
const [mostTasks, mostLines] = [20, 5000];
/** The number of colours in style.css. */
const colours = 8;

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

/** @param {string} framework @param {string} name @returns {Page} */
export function allLogs(framework, name) {
  const left = new AbortController();
  const pre = h('pre', {'data-own': true, 'data-key': name, tabindex: 0, 'aria-label': `Output of ${name}`});
  const log = new Log(pre);
  /** @type {Map<string, Source>} by task ID */
  const sources = new Map();
  /** All lines, in the order of their times. @type {HTMLElement[]} */
  let lines = [];
  /** New lines that are not on the page yet. @type {HTMLElement[]} */
  let fresh = [];
  let told = () => {}; // updates the page
  const timeOf = (/** @type {HTMLElement} */ line) => Number(line.getAttribute('data-time'));

  /** Adds new lines to the page. Those that are older than others are inserted before them. */
  function flush() {
    if (fresh.length === 0) return;
    if (lines.every((line) => line.hidden)) told();
    const atEnd = pre.scrollHeight - pre.scrollTop - pre.clientHeight < 40;
    const last = lines.length > 0 ? timeOf(lines[lines.length - 1]) : 0;
    fresh.sort((a, b) => timeOf(a) - timeOf(b));
    log.choose(fresh);
    const inOrder = timeOf(fresh[0]) >= last;
    lines.push(...fresh);
    if (!inOrder) lines.sort((a, b) => timeOf(a) - timeOf(b));
    for (const old of lines.splice(0, lines.length - mostLines)) old.remove();
    if (inOrder) pre.append(...fresh.slice(-mostLines));
    else pre.replaceChildren(...lines);
    fresh = [];
    if (atEnd) pre.scrollTop = pre.scrollHeight;
  }

  /** Reads a file of a task. @param {Source} source @param {string} file @param {number} written when the file was last written, in milliseconds */
  async function read({task, number, left}, file, written) {
    let rest = '';
    let offset = 0; // of the writer's time zone
    let [time, severity] = [0, 0];
    const colors = new Colors();
    const path = `/frameworks/${task.framework}/executors/${task.executor || task.id}/runs/latest/${file}`;
    const source = `${number} ${file}`;
    await follow((query) => address(task.agent, 'read', {path, times: 'true', ...query}), left.signal, (text, begins, recorded) => {
      if (begins) { // Also after a lost connection.
        rest = '';
        const isOther = (/** @type {HTMLElement} */ line) => line.getAttribute('data-source') !== source;
        for (const line of lines) if (!isOther(line)) line.remove();
        [lines, fresh] = [lines.filter(isOther), fresh.filter(isOther)];
      }
      const parts = (rest + text).split('\n');
      rest = parts.pop() ?? '';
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
        line.prepend(h('b', {class: `of${number % colours}`, 'data-at': second && timeText(second).slice(11), title: second && timeText(second)}, `${number + 1} `));
        fresh.push(line);
      }
      if (!begins) written = Date.now(); // The first text was written before.
    }, 1000 * Math.max(1, sources.size / 4), (256 << 10) / Math.max(1, sources.size));
  }

  /** Reads a file until the page is left. The agent creates it when the task starts. @param {Source} source @param {string} name */
  async function keepReading(source, name) {
    const {task, left} = source;
    while (!left.signal.aborted) {
      try {
        const files = await list(task.agent, `/frameworks/${task.framework}/executors/${task.executor || task.id}/runs/latest`);
        source.trouble = '';
        const file = files.find(({path}) => path.endsWith(`/${name}`));
        if (file) await read(source, name, file.mtime * 1000);
      } catch (error) {
        source.trouble = /** @type {any} */ (error).status === 404 ? 'no output' : /** @type {Error} */ (error).message;
        if (isOver(task.state) && error instanceof Refused) return;
      }
      await new Promise((resolve) => setTimeout(resolve, 2000));
    }
  }

  const timer = setInterval(flush, 250);
  log.chosen = () => told();
  return {
    title: `Logs of ${name}`,
    read: async () => log.choose(lines), // Lines leave the selected time.
    leave() {
      clearInterval(timer);
      left.abort();
      for (const source of sources.values()) source.left.abort();
    },
    show(changed) {
      told = changed;
      for (const task of tasksOf(framework, name)) {
        if (sources.has(task.id)) continue;
        const source = {task, number: sources.size, left: new AbortController(), trouble: ''};
        sources.set(task.id, source);
        for (const name of ['stdout', 'stderr']) keepReading(source, name);
      }
      const all = [...sources.values()];
      const selected = place().query.get('task');
      const current = all.filter(({task}, i) => i >= all.length - mostTasks || task.id === selected);
      for (const old of all) if (!current.includes(old)) old.left.abort(); // An app that keeps failing has more and more.
      /** @type {[string, string][]} */
      const choices = current.map(({task, number}) => [task.id, `${number + 1}: ${shortName(task.id)}, ${stateName(task.state)}`]);
      if (selected && !sources.has(selected)) choices.push([selected, `${shortName(selected)}, unknown`]);
      const state = all.length === 0 ? 'No tasks with this name.' :
        selected && !lines.some((line) => line.getAttribute('data-task') === selected) ? ['No output from this task. ', link(to('logs', framework, name), 'Show all tasks')] :
        lines.length === 0 ? 'No output yet. New lines appear automatically.' :
        lines.every((line) => line.hidden) ? 'No lines match the filter.' : 'New lines appear automatically.';
      const owner = all.length > 0 && ownerOf(all[0].task);
      return [
        heading(['Logs of ', owner ? link(owner.href, owner.name) : name], undefined, logSearchLink('task', name)),
        h('div', {class: 'heading'}, log.controls(choices), h('p', {class: 'empty'}, state)),
        h('p', {class: 'states sources'}, current.filter(({task}) => !selected || task.id === selected)
          .sort((a, b) => Number(isOver(a.task.state)) - Number(isOver(b.task.state))).map(({task, number, trouble}) => h('span', null, h('b', {class: `of${number % colours}`}, `${number + 1} `),
          instanceLink(framework, task.id), hostOf(task.agent) && ` on ${hostOf(task.agent)}`, ' ', stateBadge(task.state), trouble && h('small', null, ` ${trouble}`)))),
        pre.isConnected ? pre.cloneNode() : pre,
      ];
    },
  };
}
