// Editors for definitions, as a form or as JSON.

import {ask, errorText, field} from './dialog.js';
import {h} from './dom.js';
import {button} from './parts.js';
import {prose} from './prose.js';

/**
 * Opens an editor with a form and a JSON view. Each shows the changes made in the other.
 * @param {any} value
 * @param {{title: string, button: string, more?: any, form: (value: any) => any, fromForm: (values: FormData, value: any) => any,
 *   plan?: (value: any) => Promise<any>, act: (value: any, values: FormData) => Promise<any>}} question
 * plan: describes the effect of the current value
 */
export function define(value, {title, button: go, more, form, fromForm, plan, act}) {
  let json = false;
  const planned = h('section', {class: 'plan', role: 'status', 'aria-label': 'Changes'});
  let typedLast = 0;
  /** Describes the effect when the user stops typing. */
  async function describe() {
    const turn = ++typedLast;
    await new Promise((resolve) => setTimeout(resolve, 400));
    const dialog = /** @type {HTMLFormElement|null} */ (planned.closest('form'));
    if (!plan || !dialog || turn !== typedLast) return;
    const text = await Promise.resolve().then(() => plan(fromValues(new FormData(dialog))))
      .catch((error) => h('p', {class: 'notice hint'}, prose(errorText(error, dialog))));
    if (turn === typedLast) planned.replaceChildren(text);
  }
  let described = Promise.resolve();
  const fields = h('div', {oninput() {
    fields.closest('form')?.querySelector(':scope > .answer')?.replaceChildren(); // The refusal was about another value.
    described = describe();
  }});
  const fromValues = (/** @type {FormData} */ values) => json ? JSON.parse(String(values.get('json'))) : fromForm(values, value);
  const show = () => fields.replaceChildren(
    h('p', {class: 'actions'}, button(json ? 'Edit as form' : 'Edit as JSON', () => {
      const dialog = /** @type {HTMLFormElement} */ (fields.closest('form'));
      const wrong = dialog.querySelector('.answer');
      try {
        value = fromValues(new FormData(dialog));
        json = !json;
        show();
        if (wrong) wrong.textContent = '';
      } catch (error) {
        if (wrong) wrong.textContent = /** @type {Error} */ (error).message;
      }
    })),
    ...(json ? [field('json', 'Definition', {rows: 20, value: JSON.stringify(value, null, 2), spellcheck: 'false'})] : form(value)));
  show();
  if (value.id || value.name) described = describe(); // It already exists.
  ask({title, button: go, wide: true, fields: [fields, planned, more], act: async (values) => {
    await described; // It lists the consequences, so a refusal needn't add them.
    return act(fromValues(values), values);
  }});
}

/** Whether a line in the form NAME=value can contain this value. Secrets are objects, and texts can have several lines. @param {[string, any]} pair */
const fitsLine = ([name, value]) => typeof value === 'string' && !/[\r\n]/.test(value) && /^[^\s=]([^=\r\n]*[^\s=])?$/.test(name);

/** "A=1" lines, without the values that don't fit. @param {Record<string, any>} [values] */
export const lines = (values = {}) => Object.entries(values).filter(fitsLine).map(([name, value]) => `${name}=${value}`).join('\n');

/** Names the values that the lines don't contain; undefined if there are none. @param {Record<string, any>} [values] */
export const hidden = (values = {}) => {
  const names = Object.entries(values).filter((pair) => !fitsLine(pair)).map(([name]) => name);
  return names.length > 0 ? `Not shown here, and kept: ${names.join(', ')}. Use “Edit as JSON” to change them.` : undefined;
};

/** Converts lines to values. Former values that don't fit a line are kept. @param {string} text @param {string} what @param {Record<string, any>} [before] @returns {Record<string, any>} */
export function pairs(text, what, before = {}) {
  const given = Object.fromEntries(text.split('\n').filter((line) => line.trim()).map((line) => {
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`${what}: expected lines in the form NAME=value, not “${line}”.`);
    return [line.slice(0, at).trim(), line.slice(at + 1)];
  }));
  return {...Object.fromEntries(Object.entries(before).filter((pair) => pair[0] in given || !fitsLine(pair))), ...given}; // in the former order
}

/** Returns the text of a field, or the former text if they only differ in surrounding spaces, which users don't see. @param {string} typed @param {string} [before] */
export const unlessSame = (typed, before = '') => typed === before.trim() ? before : typed;
