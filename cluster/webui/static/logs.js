// The output of an app, a job or a group. Without a filter, the page follows the latest lines. With one, the agents search all output.

import {tasksNamed} from './cluster.js';
import {h} from './dom.js';
import {duration, isOver, stateName} from './format.js';
import {levelSetting, setting} from './log.js';
import {logSearch, mostLines} from './logsearch.js';
import {colorOf, logTail} from './logtail.js';
import {taskName} from './marathonstate.js';
import {button, heading, instanceLink, link, notice, shortName, stateBadge, to} from './parts.js';
import {ownerOf} from './services.js';
import {place, remember} from './shell.js';
import {hostOf} from './tasks.js';

const periods = [['', 'Any time'], ['5', '5 minutes'], ['15', '15 minutes'], ['60', '1 hour'], ['360', '6 hours'], ['1440', '1 day'], ['10080', '1 week']];

/** Includes the length of a range that was selected in a chart. */
function periodOptions() {
  const minutes = place().query.get('minutes') ?? '';
  return periods.some(([value]) => value === minutes) ? periods : [...periods, [minutes, duration(60 * Number(minutes))]];
}

/** The settings in the address that require a search. */
const filters = ['words', 'severity', 'minutes', 'until', 'last'];

/** @param {any} state @param {() => void} changed @param {string[][]} [tasks] their IDs and names */
const controls = (state, changed, tasks) => h('div', {class: 'heading'},
  setting('input', 'words', changed, {type: 'search', placeholder: 'Filter', 'aria-label': 'Filter lines', title: 'A regular expression; case is ignored'}),
  levelSetting(changed),
  tasks && setting('select', 'task', changed, {'aria-label': 'Task'}, [['', 'All tasks'], ...tasks]),
  setting('select', 'minutes', changed, {'aria-label': 'Time'}, periodOptions()),
  h('label', {class: 'until'}, 'until ', setting('input', 'until', changed, {type: 'datetime-local', title: 'Empty: now'})),
  h('p', {class: 'empty', role: 'status'}, state));

/** The existing element is kept, with its scroll position. @param {HTMLElement} pre */
const kept = (pre) => pre.isConnected ? pre.cloneNode() : pre;

/**
 * Keeps a search for the current settings.
 * @param {() => Record<string, string>} scope @param {(line: import('./logsearch.js').Line) => boolean} belongs
 */
function searches(scope, belongs) {
  /** @type {ReturnType<typeof logSearch>|undefined} */
  let search;
  let settings = '';
  return {
    leave() {
      search?.leave();
      search = undefined;
    },
    /** @param {() => void} changed @param {string[][]} [tasks] */
    show(changed, tasks) {
      if (settings !== location.hash) this.leave();
      [settings, search] = [location.hash, search ?? logSearch(scope, belongs, changed)];
      const {state, problems} = search.update();
      return [controls(state, changed, tasks), h('div', null, problems.length > 0 && notice(problems.join('\n'))), kept(search.pre)];
    },
  };
}

/** @param {string} group @returns {Page} */
export function logsOfGroup(group) {
  const host = place().query.get('host');
  const search = searches(() => ({group, ...host && {host}}), () => true);
  return {
    title: `Logs of ${group}`, leave: () => search.leave(),
    show: (changed) => [heading(['Logs of ', link(to('group', group), group), host && ` on ${host}`]), search.show(changed)],
  };
}

/** @param {import('./logtail.js').Source[]} sources */
const legend = (sources) => h('p', {class: 'states sources'}, sources.toSorted((a, b) => Number(isOver(a.task.state)) - Number(isOver(b.task.state)))
  .map(({task, number, trouble}) => h('span', null, h('b', {class: colorOf(number)}, `${number + 1} `), instanceLink(task.framework, task.id),
    hostOf(task.agent) && ` on ${hostOf(task.agent)}`, ' ', stateBadge(task.state), trouble && h('small', null, ` ${trouble}`))));

/** @param {string} framework @param {string} name of the tasks @returns {Page} */
export function logsOfTasks(framework, name) {
  const selected = () => place().query.get('task');
  /** The names of members differ, so an app is taken from the ID of a task. */
  const app = () => /^(.*)\.instance-/.exec(tasksNamed(framework, name)[0]?.id)?.[1].replaceAll('_', '/');
  /** @returns {Record<string, string>} */
  const scope = () => ({framework_id: framework, ...!selected() && app() ? {app: `/${app()}`} : {task: selected() ?? name}});
  // The parameter task also selects those whose IDs begin with it.
  const search = searches(scope, (line) => selected() ? line.task_id === selected() :
    !!app() || [line.name, taskName(line.name), `ChronosTask:${line.name}`].includes(name));
  /** @type {ReturnType<typeof logTail>|undefined} */
  let tail;
  return {
    title: `Logs of ${name}`,
    leave() {
      tail?.leave();
      search.leave();
    },
    show(changed) {
      tail ??= logTail(framework, name, changed);
      const {current, shown, isEmpty, isCut} = tail.update();
      const owner = current.length > 0 && ownerOf(current[0].task);
      const title = heading(['Logs of ', owner ? link(owner.href, owner.name) : name]);
      const tasks = current.map(({task, number}) => [task.id, `${number + 1}: ${shortName(task.id)}, ${stateName(task.state)}`]);
      const id = selected();
      if (id && shown.length === 0) tasks.push([id, shortName(id)]);
      // Agents keep the output of tasks that the master has forgotten.
      if (shown.length === 0 || filters.some((filter) => place().query.has(filter))) return [title, search.show(changed, tasks)];
      search.leave();
      const loadEarlier = () => {
        remember('last', String(mostLines));
        changed();
      };
      const state = isCut ? ['Earlier lines aren’t shown, but a filter searches them. ', button('Load earlier lines', loadEarlier)] :
        isEmpty && id ? ['No output from this task. ', link(to('logs', framework, name), 'Show all tasks')] :
        `${isEmpty ? 'No output yet. ' : ''}New lines appear automatically.`;
      return [title, controls(state, changed, tasks), legend(shown), kept(tail.pre)];
    },
  };
}
