// What differs between two definitions, in the words of `troupe plan`.

import {field} from './dialog.js';
import {h} from './dom.js';
import {query} from './request.js';

/** @typedef {{path: string, before: any, after: any}} Difference undefined: the field is missing */

/** Names of variables whose values are not shown. */
const secret = /PASSWORD|SECRET|TOKEN|KEY/i;
const hidden = '***';

/** Fields of an app that describe its state. */
const shownOnly = ['version', 'versionInfo', 'tasks', 'tasksStaged', 'tasksRunning', 'tasksHealthy', 'tasksUnhealthy', 'deployments', 'lastTaskFailure'];

/** Encodes a value with its members in alphabetical order. @param {any} value @returns {string} */
const encoded = (value) => JSON.stringify(value, (_, part) => isObject(part) ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => a < b ? -1 : 1)) : part);

/** @param {any} value */
const isObject = (value) => typeof value === 'object' && value !== null && !Array.isArray(value);

/** Returns a value without secrets. Lists of variables contain their names beside the values. @param {string} name @param {any} value @returns {any} */
export function masked(name, value) {
  if (value === undefined || value === null) return undefined;
  if (Array.isArray(value)) return value.map((member) => masked(name, member));
  if (isObject(value)) return Object.fromEntries(Object.entries(value).map(([member, part]) => [member, masked(member === 'value' ? `${name} ${value.name ?? ''}` : member, part)]));
  return secret.test(name) ? hidden : value;
}

/** Returns the fields that differ between two definitions. @param {any} before @param {any} after @returns {Difference[]} */
export function differences(before, after) {
  /** @type {Difference[]} */
  const all = [];
  const compare = (/** @type {string} */ path, /** @type {any} */ was, /** @type {any} */ is) => {
    if (encoded(was ?? null) === encoded(is ?? null)) return;
    if (isObject(was) && (isObject(is) || is === undefined) || isObject(is) && was === undefined) {
      for (const name of [...new Set([...Object.keys(was ?? {}), ...Object.keys(is ?? {})])].sort()) {
        if (path || !shownOnly.includes(name)) compare(path ? `${path}.${name}` : name, was?.[name], is?.[name]);
      }
    } else all.push({path, before: masked(path, was), after: masked(path, is)});
  };
  compare('', before, after);
  return all;
}

/** The maximum number of characters that are shown of a value. */
const longest = 200;

/** The number of equal characters that are shown before the first difference of long values. */
const leadingContext = 40;

/** Returns the text of a value. A long one is cut to the part in which it begins to differ from another. @param {any} value @param {any} other */
function shown(value, other) {
  const [text, otherText] = [value, other].map((one) => one === undefined ? 'none' : typeof one === 'string' ? one : encoded(one));
  let equal = 0;
  while (equal < text.length && text[equal] === otherText[equal]) equal++;
  const start = Math.max(text.length, otherText.length) > longest && equal > longest / 2 && text !== otherText ? equal - leadingContext : 0;
  return (start > 0 ? '…' : '') + text.slice(start, start + longest) + (text.length > start + longest ? '…' : '');
}

/** The label by which the change of a secret updates a service. */
export const rotatedLabel = 'TROUPE_ROTATED_AT';

/** Returns a list of fields with their former and new values. @param {Difference[]} all */
export const changeList = (all) => h('ul', {class: 'changes'}, all.map(({path, before, after}) => path === `labels.${rotatedLabel}` ? h('li', null, 'secret changed') : h('li', null,
  h('strong', null, path), ' ', h('del', null, shown(before, after)), ' → ', h('ins', null, shown(after, before)), before === hidden && after === hidden && ' (changed)')));

/** Describes what a job's definition would change. @param {any} definition */
export async function planJob(definition) {
  const {changes: [{before, after}]} = await query('/v1/scheduler/plan', [definition]);
  const all = differences(before, after);
  return all.length === 0 ? h('p', null, 'Nothing to change.') : changeList(all);
}

/** Describes effects on data. Risks need a confirmation. @param {{text: string, warning: boolean}[]} list */
const dataEffects = (list) => list.map(({text, warning}, index) =>
  warning ? field(`effect${index}`, `I understand that the app ${text}`, {type: 'checkbox', required: true}) : h('p', null, `The app ${text}.`));

/** Describes what an app's definition would change. @param {any} definition */
export async function plan(definition) {
  const {changes: [{before, after, same, replaced, volumes = [], warnings = []}]} = await query('/v2/plan?instances=force&files=0', [definition]);
  volumes.push(...warnings);
  const all = differences(before, after);
  if (!before) return h('div', null, h('p', null, `Creates the app with ${after.instances} ${after.instances === 1 ? 'instance' : 'instances'}.`), dataEffects(volumes));
  if (same || all.length === 0) return h('p', null, 'Nothing to change.');
  return h('div', null, h('p', null, replaced === 0 ? 'No instance is replaced.' : replaced === 1 ? '1 instance is replaced.' : `${replaced} instances are replaced.`),
    changeList(all), dataEffects(volumes));
}
