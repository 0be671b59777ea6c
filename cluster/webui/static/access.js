// The page with the grants and tokens of the user's groups.

import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {ago, capital, time} from './format.js';
import {badge, button, heading} from './parts.js';
import {prose} from './prose.js';
import {read, send} from './request.js';
import {groupsWith, levelNames, mayAnywhere, mayIn} from './rights.js';
import {table} from './table.js';

/** @typedef {{principal: string, level: string, group: string}} Grant */
/** @typedef {{name: string, grants: Grant[], created: number, expires: number, creator: string}} Token */

const aboutLevels = 'A viewer sees apps, tasks and logs. A deployer also changes confined apps, jobs and secrets. An admin also manages access. Subgroups inherit the level.';

/** @param {Partial<Grant>} grant */
const levelAndGroup = ({level = 'viewer', group}) => [
  field('level', 'Level', {options: levelNames.map((name) => [name, name]), value: level}),
  field('group', 'Group', {required: true, readonly: !!group, value: group ?? groupsWith('admin').find((id) => id !== '/'), placeholder: '/shop'}),
];

/** @param {FormData} values */
const grantOf = (values) => ({principal: typed(values, 'principal'), level: typed(values, 'level'), group: typed(values, 'group').replace(/^\/?/, '/').replace(/(.)\/$/, '$1')});

/** The master's remarks on the last change, which are shown until the next one, or until the user leaves the page. */
let remarks = '';

/** Sends a change, and keeps the remarks. @param {string} done @param {string} method @param {string} path @param {any} [body] */
async function change(done, method, path, body) {
  remarks = '';
  const {remaining = '', warning} = await (await send(method, path, body)).json();
  if (remaining || warning) remarks = `${done}${remaining}.${warning ? ` ${capital(warning)}.` : ''}`;
}

/** @param {Grant} grant */
const give = (grant) => change(`${grant.principal} is now ${grant.level} of ${grant.group}`, 'POST', '/access', [grant]);

/** @param {Partial<Grant>} grant */
const set = (grant = {}) => ask({
  title: grant.principal ? 'Change the level' : 'Grant access', button: 'Grant',
  about: aboutLevels,
  fields: [field('principal', 'Principal', {required: true, readonly: !!grant.principal, value: grant.principal, hint: 'A user, group:NAME for a group of the identity provider, or token:NAME'}), levelAndGroup(grant)],
  act: (values) => give(grantOf(values)),
});

/** @param {Grant} grant */
const revoke = (grant) => ask({
  title: `Revoke the grant of ${grant.principal} for ${grant.group}?`, button: 'Revoke', danger: true, about: 'Its terminals close within five seconds. Apps keep running.',
  act: () => change(`Revoked the grant of ${grant.principal} for ${grant.group}`, 'POST', '/access', [{...grant, level: 'none'}]),
});

/** @param {Token} token */
const revokeToken = ({name}) => ask({
  title: `Revoke the token ${name}?`, button: 'Revoke', danger: true, about: 'Programs that use it are refused within five seconds. Apps keep running.',
  act: () => change(`Revoked the token ${name}`, 'DELETE', `/tokens/${encodeURIComponent(name)}`),
});

/** @param {Token} token */
const expiry = ({expires}) => !expires ? 'never' : expires * 1000 < Date.now() ? badge('expired', 'bad') : time(expires);

/** @returns {Page} */
export function accessPage() {
  /** @type {Grant[]|undefined} */
  let grants;
  /** @type {Token[]} */
  let tokens = [];
  /** The credential of a new token, which is shown until the user leaves the page. */
  let created = '';
  const create = () => ask({
    title: 'Create a token', button: 'Create', about: aboutLevels,
    fields: [field('name', 'Name', {required: true, placeholder: 'ci'}), levelAndGroup({level: 'deployer'}), field('days', 'Validity in days', {type: 'number', min: 1, max: 36500, value: 90, hint: 'Empty: it never expires'})],
    async act(values) {
      const {principal, secret} = await (await send('POST', '/tokens', {name: typed(values, 'name'), grants: [grantOf(values)], validity: Number(typed(values, 'days')) * 86400})).json();
      created = `${principal} ${secret}`;
    },
  });
  return {
    title: 'Access', early: true,
    async read() {
      [{grants}, {tokens}] = await Promise.all([read('/access'), read('/tokens')]);
    },
    leave() { remarks = ''; },
    show: (changed) => [
      heading('Access', undefined, mayAnywhere('admin') && [button('Grant access…', () => set()), button('Create token…', create)]),
      h('div', {role: 'status'}, remarks && h('p', {class: 'notice hint'}, prose(remarks))),
      created && h('p', {class: 'notice hint'}, 'Copy this line into a file for --credential. It can’t be shown again.\n', h('code', null, created)),
      grants && table({
        title: 'Grants', rows: grants, changed, text: (grant) => `${grant.principal} ${grant.level} ${grant.group}`,
        empty: 'No grants.',
        columns: [
          {title: 'Group', cell: (grant) => grant.group, by: (grant) => grant.group},
          {title: 'Principal', cell: (grant) => grant.principal, by: (grant) => grant.principal},
          {title: 'Level', cell: (grant) => grant.level, by: (grant) => grant.level},
          {title: 'Change', cell: (grant) => mayIn('admin', grant.group) && h('span', {class: 'actions'}, button('Change…', () => set(grant)), button('Revoke…', () => revoke(grant), true))},
        ],
      }),
      grants && mayAnywhere('admin') && table({
        title: 'Tokens', rows: tokens, changed, text: (token) => token.name, empty: 'No tokens. A token is a credential for CI or another program.',
        columns: [
          {title: 'Name', cell: (token) => token.name, by: (token) => token.name},
          {title: 'Grants', cell: (token) => token.grants.map(({level, group}) => `${level} of ${group}`).join(', ')},
          {title: 'Created', cell: (token) => [ago(token.created), token.creator && ` by ${token.creator}`], by: (token) => token.created},
          {title: 'Expires', cell: expiry, by: (token) => token.expires || Infinity},
          {title: 'Change', cell: (token) => button('Revoke token…', () => revokeToken(token), true)},
        ],
      }),
    ],
  };
}
