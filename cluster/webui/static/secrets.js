// The list of stored secrets. Values can be set, but are never shown.

import {ask, field, typed} from './dialog.js';
import {ago} from './format.js';
import {badge, button, heading, link, loading, notice, to} from './parts.js';
import {escaped, read, request, send} from './request.js';
import {mayAnywhere, mayChange} from './rights.js';
import {table} from './table.js';

/** @typedef {{kind: string, id: string, tasks?: number, outdated?: number}} User */
/** @typedef {{name: string, changed: number, author?: string, has_previous?: boolean, users?: User[]}} Secret */

/** In the format of /secrets. @type {{secrets?: Secret[], problem?: string}|undefined} */
let list;

/** Begins to replace the instances that have another value. @param {Secret} secret */
async function restartUsers({name, users = []}) {
  const apps = users.filter((user) => user.kind !== 'job' && user.outdated).map((user) => user.id);
  if (apps.length === 0) return;
  await send('POST', '/v2/operations?minRunningTime=10s&keepImages=true', {kind: 'restart', apps, secrets: [name]}).catch((error) => {
    throw new Error(`The value is stored, but no app was restarted: ${error.message}`);
  });
}

const restartField = () => field('restart', 'Restart the apps that use it', {type: 'checkbox', checked: true});

/** @param {Secret} [secret] */
const set = (secret) => ask({
  title: secret ? `New value of ${secret.name}` : 'New secret', button: 'Set', wide: true,
  about: 'The masters store the value in encrypted form. It can’t be shown again.',
  fields: [
    !secret && field('name', 'Name', {required: true, autocomplete: 'off', hint: 'shop/db is for the apps and jobs in the group /shop.'}),
    field('value', 'Value', {rows: 4, required: true, autocomplete: 'off', spellcheck: 'false', hint: 'A single line is stored without its line end.'}),
    restartField(),
  ],
  async act(values) {
    const name = secret?.name ?? typed(values, 'name').replace(/^\//, '');
    if (!secret && list?.secrets?.some((other) => other.name === name)) throw new Error(`The secret ${name} already exists. Change its value in the list.`);
    const body = String(values.get('value')).replaceAll('\r\n', '\n').replace(/^(.*)\n$/, '$1');
    const stored = await (await request(`/secrets/${escaped(name)}`, {method: 'PUT', body})).json();
    if (values.has('restart')) await restartUsers(stored);
  },
});

/** @param {Secret} secret */
const rollBack = ({name}) => ask({
  title: `Restore the former value of ${name}?`, button: 'Restore', about: 'The present value becomes the former one.', fields: restartField(),
  async act(values) {
    const stored = await (await send('POST', `/secrets/${escaped(name)}?rollback=true`)).json();
    if (values.has('restart')) await restartUsers(stored);
  },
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
    list?.problem && notice(`Tasks with secrets can’t start: ${list.problem}`),
    !list ? loading() : table({
      title: 'Stored secrets', rows: list.secrets ?? [], changed, empty: 'No secrets.',
      text: (secret) => [secret.name, ...(secret.users ?? []).map(({id}) => id)].join(' '),
      columns: [
        {title: 'Name', cell: ({name}) => name, by: ({name}) => name},
        {title: 'Changed', cell: (secret) => ago(secret.changed), by: (secret) => secret.changed},
        {title: 'Author', cell: ({author}) => author, by: ({author}) => author ?? ''},
        {title: 'Used by', cell: ({users}) => users?.map((user, i) => [i > 0 && ', ', userLink(user)]) ?? '–'},
        {title: 'Change', cell: (secret) => mayChange(`/${secret.name}`) && [button('Set value…', () => set(secret)), ' ',
          secret.has_previous && button('Former value…', () => rollBack(secret))]},
      ],
    }),
  ],
};
