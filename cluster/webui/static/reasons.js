// The reasons for the state of an app, a pod or a job, with their next steps.

import {h} from './dom.js';
import {capital} from './format.js';
import {prose} from './prose.js';
import {stepControl} from './steps.js';
import {plain} from './why.js';

/**
 * @typedef {import('./steps.js').Changes} Changes
 * @typedef {{code: string, text: string, advice?: string, next?: import('./steps.js').Step[], blocking: boolean, taskId: string}} Reason
 * @typedef {{id: string, summary: string, reasons: Reason[]}} Diagnosis
 */

/** Returns the advice and the steps of a reason. @param {Reason} reason @param {Changes} changes */
export const instructions = ({advice = '', next = []}, changes) => [prose(advice), next.map((step) => stepControl(step, changes))];

/** @param {Reason[]} reasons */
export const obstaclesIn = (reasons = []) => reasons.filter(({blocking}) => blocking);

/** @param {Reason[]} reasons @param {any} title @param {Changes} [changes] */
export const reasonList = (reasons, title, changes = {}) => reasons.length > 0 &&
  h('div', {class: reasons.some(({blocking, advice}) => blocking || advice) ? 'notice hint' : 'notice plain', role: 'group', 'aria-label': 'Why'},
    h('strong', null, title),
    h('ul', null, reasons.map((reason) => h('li', {'data-code': reason.code},
      prose(capital(plain(reason.text)).replace(/\.?$/, '. ')), instructions(reason, changes)))));
