// The list of roles with their weights and quotas.

import {call} from './cluster.js';
import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {amountsOf, amountsText, measured, number} from './format.js';
import {button, heading, loading, resourceColumns} from './parts.js';
import {read} from './request.js';
import {may} from './rights.js';
import {table} from './table.js';
import {frameworkLink} from './tasks.js';

/** @typedef {{name: string, weight: number, frameworks: string[], quota?: any, allocated?: any, resources?: any, offered?: any, reserved?: any}} Role */

/** @type {Role[]|undefined} */
let roles;

/**
 * Returns the present guarantees or limits of a role with the changes of the form. The call of Mesos replaces the whole quota.
 * @param {FormData} values @param {string} kind @param {Role|undefined} shown the role with which the form began @param {Role|undefined} present
 */
function scalars(values, kind, shown, present) {
  const amounts = {...present?.quota?.[kind]};
  for (const {name} of measured) {
    const text = typed(values, `${kind}.${name}`);
    if (text !== String(shown?.quota?.[kind]?.[name] ?? '')) amounts[name] = text;
  }
  return Object.fromEntries(Object.entries(amounts).filter(([, value]) => value !== '').map(([name, value]) => [name, {value: Number(value)}]));
}

/** @param {Role} [role] */
const quota = (role) => ask({
  title: role ? `Quota of ${role.name}` : 'Quota of a role', button: 'Set', wide: true,
  about: `Guaranteed resources are kept free for the role. Resources beyond the limit are not offered to it. Empty: ${role ? 'no guarantee or no limit' : 'unchanged'}.`,
  fields: [
    !role && field('role', 'Role', {required: true}),
    h('div', {class: 'fields'}, [['guarantee', 'guaranteed'], ['limit', 'at most']].map(([kind, title]) => measured.map(({name, title: what}) =>
      field(`${kind}.${name}`, `${what}${name === 'mem' || name === 'disk' ? ' in MB' : ''}, ${title}`, {type: 'number', min: 0, step: 'any', value: role?.quota?.[kind]?.[name] ?? ''})))),
  ],
  async act(values) {
    const name = role?.name ?? typed(values, 'role');
    const present = (await read('/roles')).roles.find((/** @type {Role} */ other) => other.name === name);
    await call({type: 'UPDATE_QUOTA', update_quota: {quota_configs: [
      {role: name, guarantees: scalars(values, 'guarantee', role, present), limits: scalars(values, 'limit', role, present)},
    ]}});
  },
});

/** @param {Role} role */
const weight = (role) => ask({
  title: `Weight of ${role.name}`, button: 'Set', about: 'A role with weight 2 gets twice the resources of a role with weight 1.',
  fields: field('weight', 'Weight', {type: 'number', min: 0.001, step: 'any', value: role.weight, required: true}),
  act: (values) => call({type: 'UPDATE_WEIGHTS', update_weights: {weight_infos: [{role: role.name, weight: Number(typed(values, 'weight'))}]}}),
});

/** @param {any} of */
const promise = (of) => Object.keys(of ?? {}).length > 0 ? amountsText(amountsOf(of)) : '–';

/** @type {Page} */
export const roleList = {
  title: 'Roles',
  async read() {
    ({roles} = await read('/roles'));
  },
  show: (changed) => [heading('Roles', undefined, may('UPDATE_QUOTA') && button('Set quota…', () => quota())), !roles ? loading() : table({
    title: 'Active roles', rows: roles, changed, text: (role) => role.name,
    empty: 'No roles: no framework has registered, and no weights or quotas are set.',
    columns: [
      {title: 'Role', cell: (role) => h('strong', null, role.name), by: (role) => role.name},
      {title: 'Weight', number: true, cell: (role) => number(role.weight), by: (role) => role.weight},
      ...resourceColumns((/** @type {Role} */ role) => amountsOf(role.allocated ?? role.resources)),
      {title: 'Guaranteed', cell: (role) => promise(role.quota?.guarantee)},
      {title: 'Limit', cell: (role) => promise(role.quota?.limit)},
      {title: 'Reserved', cell: (role) => promise(role.reserved)},
      {title: 'Frameworks', by: (role) => role.frameworks.length, cell: (role) => [role.frameworks.slice(0, 3).map((id, i) => [i > 0 && ', ', frameworkLink(id)]),
        role.frameworks.length > 3 && ` and ${role.frameworks.length - 3} more`]},
      {title: 'Change', cell: (role) => h('span', {class: 'actions'}, role.name !== '*' && may('UPDATE_QUOTA') && button('Quota…', () => quota(role)), may('UPDATE_WEIGHT') && button('Weight…', () => weight(role)))},
    ],
  })],
};
