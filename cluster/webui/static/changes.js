// Plans, and the differences between definitions, in the words of `troupe plan`. The servers compare, and mask secrets.

import {consequenceFields} from './dialog.js';
import {h} from './dom.js';
import {prose} from './prose.js';
import {query} from './request.js';

/** @typedef {{path: string, before: any, after: any, diff?: string}} Difference null: a missing field; diff: changed lines of a file */

/** Replaces the values of secrets. */
export const hiddenValue = '***';

/** The maximum number of characters that are shown of a value. */
const longest = 200;

/** The number of equal characters that are shown before the first difference of long values. */
const leadingContext = 40;

/** Returns the text of a value. A long one is cut to the part in which it begins to differ from another. @param {any} value @param {any} other */
function shown(value, other) {
  const [text, otherText] = [value, other].map((one) => one === null ? 'none' : typeof one === 'string' ? one : JSON.stringify(one));
  let equal = 0;
  while (equal < text.length && text[equal] === otherText[equal]) equal++;
  const start = Math.max(text.length, otherText.length) > longest && equal > longest / 2 && text !== otherText ? equal - leadingContext : 0;
  return (start > 0 ? '…' : '') + text.slice(start, start + longest) + (text.length > start + longest ? '…' : '');
}

/** The label by which the change of a secret updates a service. */
export const rotatedLabel = 'TROUPE_ROTATED_AT';

/** @param {Difference} difference */
const changeItem = ({path, before, after, diff}) => path === `labels.${rotatedLabel}` ? h('li', null, 'secret changed') : h('li', null,
  h('strong', null, path), ' ', h('del', null, shown(before, after)), ' → ', h('ins', null, shown(after, before)),
  before === hiddenValue && after === hiddenValue && ' (changed)', diff && h('code', null, diff));

/** Returns a list of fields with their former and new values. @param {Difference[]} all */
export const changeList = (all) => h('ul', {class: 'changes'}, all.map(changeItem));

/** Describes what the edit of a job would change. @param {{base: any, job: any}} edit */
export async function planJob(edit) {
  const {changes: [{differences}]} = await query('/v1/scheduler/plan', [edit]);
  return differences.length === 0 ? h('p', null, 'Nothing to change.') : changeList(differences);
}

/** Describes effects on data. Those with a kind must be accepted. @param {import('./request.js').Consequence[]} list */
const dataEffects = (list) => list.map((effect) =>
  effect.kind ? consequenceFields([{...effect, text: `the app ${effect.text}`}]) : h('p', null, prose(`The app ${effect.text}.`)));

/** Describes what an app's definition would change. @param {any} definition @param {string} [base] the version from which it was made */
export async function plan(definition, base = '') {
  const {changes: [change]} = await query(`/v2/plan?${new URLSearchParams({instances: 'force', files: '0', base})}`, [definition]);
  const {before, after, same, replaced, differences = [], volumes = [], warnings = []} = change;
  const effects = dataEffects([...volumes, ...warnings]);
  if (!before) return h('div', null, h('p', null, `Creates the app with ${after.instances} ${after.instances === 1 ? 'instance' : 'instances'}.`), effects);
  if (same) return h('p', null, 'Nothing to change.');
  return h('div', null, h('p', null, replaced === 0 ? 'No instance is replaced.' : replaced === 1 ? '1 instance is replaced.' : `${replaced} instances are replaced.`),
    changeList(differences), effects);
}
