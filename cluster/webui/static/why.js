// The master's explanation why something is waiting, failing or unused.

import {h} from './dom.js';
import {capital, measured, portsText, stateName, time} from './format.js';
import {link, to} from './parts.js';
import {prose} from './prose.js';
import {Refused, read} from './request.js';
import {stepControl} from './steps.js';

/** @typedef {{text: string, name?: string, task_id?: string, state?: string, resources?: any}} Value a part of a text */

/** Returns "4 CPUs, 512 MB of memory, ports 31000-32000". @param {any} resources */
const resourcesText = ({ports, ...amounts}) => [
  ...measured.filter(({name}) => amounts[name] > 0).map(({name, title, format}) => `${format(amounts[name])} ${!/s$/.test(title) ? `of ${title.toLowerCase()}` : amounts[name] === 1 ? title.slice(0, -1) : title}`),
  ...ports ? [`ports ${portsText(ports).replace(/,.*/, ' and others')}`] : [],
].join(', ');

/** Shows names without IDs, and states and resources as in tables. @param {Value} value */
function shown({text, name, task_id, state, resources}) {
  if (task_id) return ''; // A link follows.
  if (state) return stateName(state);
  return name || resources && resourcesText(resources) || text;
}

/** Converts a text with its values, and shows times in the local time zone. @param {string} text @param {Value[]} [values] */
export function plain(text, values = []) {
  let [done, rest] = ['', text];
  for (const value of values) {
    const at = rest.indexOf(value.text);
    done += rest.slice(0, at) + shown(value);
    rest = rest.slice(at + value.text.length);
  }
  return (done + rest).replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, (at) => time(Date.parse(at) / 1000));
}

/** @param {any} reason */
function adviceOf({advice, next = []}) {
  if (next.length > 0) return next.map((/** @type {import('./steps.js').Step} */ step) => stepControl(step));
  return advice && h('span', {class: 'empty'}, prose(advice));
}

/** @param {any} explained */
const list = ({reasons}) => h('ul', null, reasons.map((/** @type {any} */ reason) =>
  h('li', null, prose(capital(plain(reason.text, reason.values)).replace(/\.?$/, '. ')), adviceOf(reason))));

/** @param {any} explained @param {any} title */
const notice = ({reasons, ...explained}, title) => h('section', {class: 'notice hint', 'aria-label': 'Why', 'data-key': explained.id + explained.name},
  title && h('strong', null, title),
  list({reasons: reasons.filter((/** @type {any} */ {cause}) => isCause(explained.about, cause))}));

/** Links to the object of an explanation. The reasons say the same as the summary of a single task. @param {any} explained */
function titleOf({about, id, name, summary, values, reasons}) {
  const oneTask = about === 'task' && id;
  const href = oneTask ? to('tasks', reasons[0].framework_id, id) : to(`${about}s`, id);
  return [capital(about), ' ', id ? link(href, name || id) : name, !oneTask && `: ${plain(summary, values)}`];
}

/** Causes that are problems. With other causes, the framework usually needs no offers, and frameworks don't need the agent's resources. @type {Record<string, string[]>} */
const problems = {
  agent: ['whitelist', 'deactivated', 'agent_impeded', 'draining', 'down', 'maintenance', 'agent_disconnected', 'agent_inactive', 'unreachable'],
  framework: ['framework_ended', 'inactive', 'no_agents', 'no_roles', 'quota', 'recovering'],
};

/** @param {string} about @param {string} cause */
const isCause = (about, cause) => problems[about]?.includes(cause) ?? true;
/** @param {any} explained */
const isProblem = ({about, reasons}) => reasons.some((/** @type {any} */ {cause}) => isCause(about, cause));

/**
 * Explains the problems of all objects with this name, including removed ones.
 * @param {string} name
 */
export function whyName(name) {
  /** @type {any[]} */
  let found = [];
  return {
    async read() {
      try {
        found = name ? (await read(`/explain?${new URLSearchParams({framework: name, task: name, agent: name})}`)).explanations : [];
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
        found = [];
      }
    },
    show: (/** @type {(explained: any) => boolean} */ chosen) => found.filter((explained) => isProblem(explained) && chosen(explained)).map((explained) => notice(explained, titleOf(explained))),
  };
}

/**
 * @param {'framework'|'task'|'agent'} about @param {string} id
 * @returns {{read: () => Promise<void>, show: () => any}} elements for an existing page
 */
export function why(about, id) {
  /** @type {any} */
  let explained;
  let unknown = false;
  let open = false;
  const details = () => h('details', {open, 'data-key': 'details'},
    h('summary', {onclick: (/** @type {any} */ event) => { open = !event.currentTarget.parentElement.open; }}, about === 'agent' ? 'Idle resources' : 'Why it has no more offers'),
    h('p', null, plain(explained.summary, explained.values)), list(explained));
  return {
    async read() {
      if (unknown) return;
      try {
        [explained] = (await read(`/explain?${new URLSearchParams({[about]: id})}`)).explanations;
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
        unknown = error.status === 404;
        explained = undefined;
      }
    },
    show: () => explained?.reasons.length > 0 && (isProblem(explained) ? notice(explained, about === 'framework' && plain(explained.summary, explained.values)) : details()),
  };
}
