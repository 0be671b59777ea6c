// The list of stored secrets. Values can be set, but are never shown.

import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {ago} from './format.js';
import {badge, button, heading, link, loading, notice, to} from './parts.js';
import {prose} from './prose.js';
import {escaped, read, request, send} from './request.js';
import {mayAnywhere, mayChange} from './rights.js';
import {table} from './table.js';

/** @typedef {{kind: string, id: string, tasks?: number, outdated?: number}} User */
/** @typedef {{name: string, changed: number, author?: string, has_previous?: boolean, users?: User[]}} Secret */

/** In the format of /secrets. @type {{secrets?: Secret[], problem?: string}|undefined} */
let list;

/**
 * Opens a dialog that changes a value, and begins to replace the instances that have another one. If a deployment prevents that, the user
 * can replace it. The same input is stored only once, because a second rollback would undo the first.
 * @param {Omit<Parameters<typeof ask>[0], 'act'>} question @param {(values: FormData) => Promise<Response>} store
 */
function change(question, store) {
  const blocked = h('div');
  /** @type {{input: string, secret: Secret}|undefined} */
  let stored;
  ask({
    ...question, fields: [question.fields, field('restart', 'Restart the apps that use it', {type: 'checkbox', checked: true}), blocked],
    async act(values) {
      const input = JSON.stringify([values.get('name'), values.get('value')]);
      if (stored?.input !== input) stored = {input, secret: await (await store(values)).json()};
      const {name, users = []} = stored.secret;
      const apps = users.filter((user) => user.kind !== 'job' && user.outdated).map((user) => user.id);
      if (!values.has('restart') || apps.length === 0) return;
      await send('POST', `/v2/operations?minRunningTime=10s&keepImages=true&force=${values.has('force')}`, {kind: 'restart', apps, secrets: [name]}).catch((error) => {
        const isBlocked = error.status === 409 && !values.has('force');
        if (isBlocked) blocked.replaceChildren(field('force', 'Replace the deployment in progress', {type: 'checkbox'}));
        throw new Error(`The value is stored, but no app was restarted: ${isBlocked ? 'a deployment is in progress. Replace it, or try again after its end.' : error.message}`);
      });
    },
  });
}

/** @param {Secret} [secret] */
const set = (secret) => change({
  title: secret ? `New value of ${secret.name}` : 'New secret', button: 'Set', wide: true,
  about: 'The masters store the value in encrypted form. It can’t be shown again.',
  fields: [
    !secret && field('name', 'Name', {required: true, autocomplete: 'off', hint: 'shop/db is for the apps and jobs in the group /shop.'}),
    field('value', 'Value', {rows: 4, required: true, autocomplete: 'off', spellcheck: 'false', hint: 'A single line is stored without its line end.'}),
  ],
}, (values) => {
  const name = secret?.name ?? typed(values, 'name').replace(/^\//, '');
  if (!secret && list?.secrets?.some((other) => other.name === name)) throw new Error(`The secret ${name} already exists. Change its value in the list.`);
  return request(`/secrets/${escaped(name)}`, {method: 'PUT', body: String(values.get('value')).replaceAll('\r\n', '\n').replace(/^(.*)\n$/, '$1')});
});

/** @param {Secret} secret */
const rollBack = ({name}) => change({title: `Restore the former value of ${name}?`, button: 'Restore', about: 'The present value becomes the former one.'},
  () => send('POST', `/secrets/${escaped(name)}?rollback=true`));

/** @param {Secret} secret */
const remove = ({name}) => ask({
  title: `Delete ${name}?`, button: 'Delete', danger: true, about: 'Its values are deleted. This can’t be undone.',
  act: () => send('DELETE', `/secrets/${escaped(name)}`),
});

/** @param {User} user */
function userLink({kind, id, tasks, outdated}) {
  const name = kind === 'job' ? link(to('jobs', id), `job ${id}`) : link(kind === 'pod' ? '#/apps' : `#/apps${escaped(id)}`, id);
  return [name, !tasks && kind !== 'job' && [' ', badge('not running', 'over')], !!outdated && [' ', badge(`${outdated} outdated`, 'warn')]];
}

/** @type {Page} */
export const secretList = {
  title: 'Secrets',
  async read() {
    list = await read('/secrets?definitions=true');
  },
  show: (changed) => [
    heading('Secrets', undefined, mayAnywhere('deployer') && button('New secret…', () => set())),
    list?.problem && notice(prose(`Tasks with secrets can’t start: ${list.problem}`)),
    !list ? loading() : table({
      title: 'Stored secrets', rows: list.secrets ?? [], changed, empty: 'No secrets.',
      text: (secret) => [secret.name, ...(secret.users ?? []).map(({id}) => id)].join(' '),
      columns: [
        {title: 'Name', cell: ({name}) => name, by: ({name}) => name},
        {title: 'Changed', cell: (secret) => ago(secret.changed), by: (secret) => secret.changed},
        {title: 'Author', cell: ({author}) => author, by: ({author}) => author ?? ''},
        {title: 'Used by', cell: ({users}) => users?.map((user, i) => [i > 0 && ', ', userLink(user)]) ?? '–'},
        {title: 'Change', cell: (secret) => mayChange(`/${secret.name}`) && [button('Set value…', () => set(secret)), ' ',
          secret.has_previous && button('Former value…', () => rollBack(secret)), ' ', !secret.users && button('Delete…', () => remove(secret), true)]},
      ],
    }),
  ],
};
