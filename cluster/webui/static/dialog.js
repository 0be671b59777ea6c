// Dialogs that confirm an action.

import {h} from './dom.js';
import {capital} from './format.js';
import {prose} from './prose.js';
import {Refused, acceptance} from './request.js';

/**
 * Opens a dialog and runs the action when it is confirmed. If the action fails, the dialog stays open and shows the error. If a
 * server refuses it because of consequences, the dialog lists them, and the user can accept them.
 * @param {{title: string, about?: any, fields?: any, button: string, danger?: boolean, wide?: boolean,
 *   act: (values: FormData, say: (text: string) => void, left: AbortSignal) => Promise<any>}} question
 * act: say shows the progress, and left is aborted when the dialog is closed before the end
 */
export function ask({title, about, fields, button, danger, wide, act}) {
  const answer = h('p', {role: 'status', class: 'answer'});
  const unaccepted = h('div', {class: 'plan'});
  const go = h('button', {class: danger ? 'danger' : 'primary'}, button);
  const left = new AbortController();
  const say = (/** @type {string} */ text, /** @type {boolean} */ wrong = false) => {
    answer.replaceChildren(...text ? prose(text).flat() : []);
    answer.className = wrong ? 'answer notice' : 'answer';
    if (wrong) answer.scrollIntoView({block: 'nearest'}); // Long forms hide it.
  };
  const form = /** @type {HTMLFormElement} */ (h('form', {
    oninput(/** @type {any} */ event) {
      if (event.target.name !== 'accept') unaccepted.replaceChildren(); // They belong to the former values.
    },
    async onsubmit(/** @type {Event} */ event) {
      event.preventDefault();
      /** @type {any} */ (go).disabled = true;
      say('');
      try {
        const values = new FormData(form);
        acceptance.keys = values.getAll('accept').map(String);
        await act(values, say, left.signal);
        dialog.close();
        dispatchEvent(new Event('done'));
      } catch (error) {
        const consequences = error instanceof Refused ? error.consequences : [];
        const listed = [...form.querySelectorAll('[name=accept]')].map((box) => box.getAttribute('value'));
        unaccepted.append(...consequenceFields(consequences.filter(({kind, subject}) => !listed.includes(`${kind}:${subject}`))));
        say(consequences.length > 0 ? 'Nothing was changed. To continue, accept the consequences above.' : errorText(error, form), true);
      }
      acceptance.keys = [];
      /** @type {any} */ (go).disabled = false;
    },
  },
  h('h2', {id: 'question'}, title), about && h('p', null, typeof about === 'string' ? prose(about) : about), fields, unaccepted, answer,
  h('div', {class: 'actions'}, go, h('button', {type: 'button', onclick: () => dialog.close()}, 'Cancel'))));
  const dialog = /** @type {HTMLDialogElement} */ (h('dialog', {'aria-labelledby': 'question', class: wide && 'wide-dialog', onclose() {
    left.abort();
    dialog.remove();
  }}, form));
  document.body.append(dialog);
  dialog.showModal();
  const first = /** @type {HTMLInputElement|null} */ (form.querySelector('label > :is(input:not([readonly], [type=checkbox]), textarea, select)'));
  first?.focus();
  first?.select?.(); // Typing replaces the current value.
}

/** Returns the message of an error. For an invalid definition, it names the fields of the form. @param {any} error @param {Element} form */
export function errorText(error, form) {
  if (!(error instanceof Refused) || error.details.length === 0) return error.message;
  const labels = [...form.querySelectorAll('label[data-path]')].map((label) => [label.getAttribute('data-path') ?? '', label.firstChild?.textContent]);
  return error.details.map(({path, errors}) => {
    const [own] = labels.filter(([start]) => start && path.startsWith(start) && !/^\w/.test(path.slice(start.length))).sort().reverse();
    const [name, text] = [own?.[1] ?? path.slice(1), errors.join(', ').replace(/\.?$/, '.')];
    return name ? `${name}: ${text}` : capital(text);
  }).join('\n');
}

/** Returns a checkbox for each consequence, with which the dialog's requests accept it. @param {import('./request.js').Consequence[]} all */
export const consequenceFields = (all) => all.map(({kind, subject, text}) =>
  field('accept', h('span', null, prose(`I accept that ${text}.`)), {type: 'checkbox', value: `${kind}:${subject}`, required: true}));

/** Returns an element for content that is loaded later. @param {Promise<any>} content */
export function later(content) {
  const element = h('div', {role: 'status', class: 'plan'}, 'Loading…');
  content.then((loaded) => element.replaceChildren(...[loaded].flat()), (error) => element.replaceChildren(h('p', null, prose(error.message))));
  return element;
}

/**
 * Returns an input with a label.
 * @param {string} name @param {any} label @param {Record<string, any>} [properties] of the input; hint: what to type; path: in a definition
 */
export function field(name, label, {hint, path = `/${name}`, ...properties} = {}) {
  const {rows, options, type} = properties;
  const value = properties.value ?? '';
  const input = rows ? h('textarea', {name, ...properties, value: undefined}, value) :
    options ? h('select', {name}, options.map((/** @type {[string, string]} */ [key, text]) => h('option', {value: key, selected: key === value}, text))) :
    h('input', {name, ...properties});
  return type === 'checkbox' ? h('label', {class: 'check'}, input, label) :
    h('label', {'data-path': path}, h('span', null, label), input, hint && h('small', null, hint));
}

/** Returns the entered text. @param {FormData} values @param {string} name */
export const typed = (values, name) => String(values.get(name) ?? '').trim();
