// The fields of an app's form for its command, canaries, domains, secrets and named volumes.

import {hidden, lines, pairs, unlessSame} from './definition.js';
import {field, typed} from './dialog.js';

const domainLabel = 'TROUPE_DOMAIN';

/** @param {Record<string, any>|undefined} values @param {(name: string, value: any) => boolean} keep */
const select = (values, keep) => Object.fromEntries(Object.entries(values ?? {}).filter(([name, value]) => keep(name, value)));

/** @param {any} app */
const plainVariables = (app) => select(app.env, (_, value) => !value?.secret);

/** @param {any} app */
const otherLabels = (app) => select(app.labels, (name) => name !== domainLabel);

/** Returns the names of the stored secrets by variable. @param {any} app @returns {Record<string, string>} */
const secretVariables = (app) => Object.fromEntries(Object.entries(select(app.env, (_, value) => value?.secret))
  .map(([name, {secret}]) => [name, app.secrets?.[secret]?.source ?? '']));

/** @param {any} volume */
const isNamed = (volume) => !!volume.persistent?.name;

/** Returns lines such as data:/data:2048MB. @param {any} app @returns {string} */
const volumeLines = (app) => (app.container?.volumes ?? []).filter(isNamed).map((/** @type {any} */ {persistent: {name, size, shared}, containerPath, mode}) =>
  [name, containerPath, size > 0 && `${size}MB`, mode === 'RO' && 'ro', shared && 'shared'].filter(Boolean).join(':')).join('\n');

/** Arguments, which Compose services have, are a list in JSON, as in a Dockerfile. @param {any} app */
export const commandField = (app) => field('cmd', 'Command', {
  rows: 2, value: app.args?.length > 0 ? JSON.stringify(app.args) : app.cmd, spellcheck: 'false', placeholder: 'python3 -m http.server $PORT0',
  hint: 'A line for a shell, or arguments such as ["serve", "--quiet"]. Empty: the command of the image.',
});

/** Returns the field cmd or args. @param {FormData} values @param {any} app @returns {{cmd?: string, args?: string[]}} */
export function commandFrom(values, app) {
  const text = typed(values, 'cmd');
  if (!/^\[\s*"/.test(text) || text === app.cmd?.trim()) return {cmd: unlessSame(text, app.cmd), args: app.args?.length === 0 ? [] : undefined};
  try {
    return {args: JSON.parse(text)};
  } catch {
    if (app.args?.length > 0 || text.startsWith('["')) throw new Error('Command: expected a list of arguments such as ["serve", "--quiet"].');
    return {cmd: text}; // [ is also a command of the shell.
  }
}

/** @param {any} app */
export const canaryFields = ({upgradeStrategy: {canary} = {}}) => [
  field('canaries', 'Canaries', {path: '/upgradeStrategy/canary', type: 'number', min: 0, value: canary ? canary.instances ?? 1 : '', hint: 'Additional instances that try an update first. Empty: none.'}),
  field('promotion', 'Promote after seconds', {type: 'number', min: 0, step: 'any', value: canary?.promoteAfterSeconds ?? '', hint: 'Empty: wait for “Promote…”.'}),
];

/** @param {FormData} values @param {any} definition */
export function applyCanaries(values, definition) {
  const [instances, promotion] = [Number(typed(values, 'canaries')), typed(values, 'promotion')];
  const {canary: former, ...strategy} = definition.upgradeStrategy ?? {};
  if (promotion && !instances) throw new Error('Canaries: enter their number, or no time for their promotion.');
  const canary = {...(!former || instances !== 1 || former.instances) && {instances}, ...promotion && {promoteAfterSeconds: Number(promotion)}};
  if (instances || former) definition.upgradeStrategy = instances ? {...strategy, canary} : strategy;
}

/** @param {any} app */
export const domainField = (app) => field('domain', 'Domain', {
  value: app.labels?.[domainLabel] ?? '', path: `/labels/${domainLabel}`, placeholder: 'shop.example.com',
  hint: 'Served by HTTPS; you accept the terms of the certificate authority. Separate several by commas.',
});

/** @param {any} app */
export const variableFields = (app) => [
  field('env', 'Environment', {rows: 3, value: lines(plainVariables(app)), spellcheck: 'false', placeholder: 'NAME=value', hint: hidden(plainVariables(app))}),
  field('secrets', 'Secrets', {rows: 3, value: lines(secretVariables(app)), spellcheck: 'false', placeholder: 'DB_PASSWORD=shop/db', hint: 'A variable and the name of a stored secret, not its value.'}),
];

/** @param {any} app */
export const volumeAndLabelFields = (app) => [
  field('volumes', 'Volumes', {rows: 3, value: volumeLines(app), spellcheck: 'false', placeholder: 'data:/var/lib/postgresql/data:2GB', path: '/container/volumes',
    hint: 'NAME:PATH, optionally with :SIZE, :ro and :shared.'}),
  field('labels', 'Labels', {rows: 3, value: lines(otherLabels(app)), spellcheck: 'false', placeholder: 'team=shop', hint: hidden(otherLabels(app))}),
];

/** @param {FormData} values @param {any} app */
export function labelsFrom(values, app) {
  const domain = typed(values, 'domain');
  return {...pairs(String(values.get('labels')), 'Labels', otherLabels(app)), ...domain && {[domainLabel]: domain}};
}

/** Returns the fields env and secrets. Secrets that files or the image's registry use are kept. @param {FormData} values @param {any} app */
export function variablesFrom(values, app) {
  const env = pairs(String(values.get('env')), 'Environment', plainVariables(app));
  const secrets = {...app.secrets};
  for (const [name, text] of Object.entries(pairs(String(values.get('secrets')), 'Secrets', secretVariables(app)))) {
    if (name in env) throw new Error(`Secrets: ${name} is also in Environment.`);
    const source = text.trim();
    let key = app.env?.[name]?.secret ?? name;
    while (key in secrets && secrets[key].source !== source) key += '_';
    secrets[key] ??= {source};
    env[name] = {secret: key};
  }
  const keysOf = (/** @type {any[]} */ users) => users.map((user) => user?.secret);
  const former = keysOf(Object.values(app.env ?? {}));
  const used = keysOf([...Object.values(env), ...app.container?.volumes ?? [], app.container?.docker?.pullConfig]);
  return {env, secrets: select(secrets, (key) => used.includes(key) || !former.includes(key))};
}

/** Changes the named volumes of a definition, and keeps their other settings. @param {FormData} values @param {any} definition @param {any} app as it was before */
export function applyVolumes(values, definition, app) {
  const entered = typed(values, 'volumes').split('\n').map((line) => line.trim()).filter(Boolean);
  if (entered.join('\n') === volumeLines(definition)) return;
  /** @type {any[]} */
  const former = app.container?.volumes ?? [];
  const named = entered.map((line) => {
    const [, name, path, size, unit, readOnly, shared] = /^([^:]+):([^:]+)(?::(\d+)([MGT])B)?(:ro)?(:shared)?$/.exec(line) ?? [];
    if (!name) throw new Error(`Volumes: expected lines such as data:/var/lib/postgresql/data:2GB, not “${line}”.`);
    const volume = former.find((one) => isNamed(one) && one.containerPath === path);
    const persistent = {...volume?.persistent, name, ...size && {size: Number(size) * 1024 ** 'MGT'.indexOf(unit)}};
    if (shared || persistent.shared) persistent.shared = !!shared;
    return {...volume, containerPath: path, mode: readOnly ? 'RO' : 'RW', persistent};
  });
  definition.container = {type: 'MESOS', ...definition.container, volumes: [...definition.container?.volumes?.filter((/** @type {any} */ one) => !isNamed(one)) ?? [], ...named]};
  if (named.length > 0 && !former.some((one) => one.persistent)) { // An existing app has the defaults of apps without volumes.
    definition.unreachableStrategy = 'disabled';
    definition.upgradeStrategy = {...definition.upgradeStrategy, minimumHealthCapacity: 0.5, maximumOverCapacity: 0};
  }
}
