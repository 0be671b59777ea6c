// The reasons for the state of an app, a pod or a job, with their next steps.

import {h} from './dom.js';
import {capital} from './format.js';
import {taskName} from './marathonstate.js';
import {button, link, logsOf, ofCluster, to, withCommands} from './parts.js';
import {servicesOf} from './services.js';
import {plain} from './why.js';

/**
 * @typedef {{text: string, action: string, arguments?: string[]}} Step
 * @typedef {{code: string, text: string, advice?: string, next?: Step[], blocking: boolean, taskId: string}} Reason
 * @typedef {{id: string, summary: string, reasons: Reason[]}} Diagnosis
 * @typedef {Record<string, (() => void)|undefined|false>} Changes the dialogs for the actions that the user may take on this page
 */

/** @param {string} id of an app */
function appLogs(id) {
  const [service] = servicesOf('marathon');
  return service && logsOf(service.framework_id, taskName(id));
}

/** The pages for the actions that only show something. @type {Record<string, (...args: string[]) => string|undefined>} */
const pages = {
  'explain': (name) => name.startsWith('/') ? `#/apps${name}` : ofCluster(`#/search?${new URLSearchParams({for: name})}`),
  'app-logs': appLogs,
  'previous-logs': appLogs,
  'task-logs': (task) => ofCluster(to('output', task, 'stdout')),
  'check-logs': (task, file) => ofCluster(to('output', task, file)),
  'mark-gone': (agent) => ofCluster(to('agents', agent)),
  'list-agents': () => ofCluster('#/agents'),
  'list-problems': () => ofCluster('#/problems'),
  'list-usage': () => ofCluster('#/tasks'),
  'list-volumes': () => '#/volumes',
  'list-windows': () => ofCluster('#/maintenance'),
};

/** Returns a link or a button; nothing if no page has the action. @param {Step} step @param {Changes} changes */
function stepOf({text, action, arguments: args = []}, changes) {
  const [href, change] = [pages[action]?.(...args), changes[action]];
  return href ? [' ', link(href, text), '.'] : change && [' ', button(`${text}…`, change)];
}

/** Returns the advice and the steps of a reason. @param {Reason} reason @param {Changes} changes */
export const instructions = ({advice = '', next = []}, changes) => [withCommands(advice), next.map((step) => stepOf(step, changes))];

/** @param {Reason[]} reasons */
export const obstaclesIn = (reasons = []) => reasons.filter(({blocking}) => blocking);

/** @param {Reason[]} reasons @param {any} title @param {Changes} [changes] */
export const reasonList = (reasons, title, changes = {}) => reasons.length > 0 &&
  h('div', {class: reasons.some(({blocking, advice}) => blocking || advice) ? 'notice hint' : 'notice plain', role: 'group', 'aria-label': 'Why'},
    h('strong', null, title),
    h('ul', null, reasons.map((reason) => h('li', {'data-code': reason.code},
      withCommands(capital(plain(reason.text)).replace(/\.?$/, '. ')), instructions(reason, changes)))));
