// Actions for apps and groups. All require a confirmation.

import {applyCanaries, applyVolumes, canaryFields, commandField, commandFrom, domainField, labelsFrom, variableFields, variablesFrom, volumeAndLabelFields} from './appfields.js';
import {plan} from './changes.js';
import {define} from './definition.js';
import {ask, field, later, typed} from './dialog.js';
import {h} from './dom.js';
import {seconds, time} from './format.js';
import {appPath, hasFailed, marathon} from './marathonstate.js';
import {escaped, read, send} from './request.js';
import {confines} from './rights.js';
import {isComputed, withoutComputed} from './scaling.js';
import {servicesOf} from './services.js';
import {volumeWarning} from './volumes.js';

/** @typedef {import('./marathonstate.js').App} App */

/** Only shown while a deployment locks the app. It is replaced by default, unless other apps depend on it. @param {App} app */
const force = (app) => app.deployments.length > 0 && field('force', 'Replace the deployment in progress', {type: 'checkbox',
  checked: hasFailed(app) || !marathon.deployments.some(({affectedApps}) => affectedApps.includes(app.id) && affectedApps.length > 1)});
/** Parameters of a change. New instances without checks have to run for a while before old ones stop. @param {FormData} values */
const parameters = (values) => `minRunningTime=10s${values.has('force') ? '&force=true' : ''}`;

/** Starts an operation, which Marathon completes. @param {FormData} values @param {any} operation @param {string} [more] parameters */
const operate = async (values, operation, more = '') =>
  (await send('POST', `/v2/operations?${parameters(values)}${more}`, operation)).json();

/** @param {App} app @param {string} warning */
export const scale = (app, warning) => ask({
  title: `Scale ${app.id}`, button: 'Scale', about: warning || undefined, fields: [field('instances', 'Instances', {type: 'number', min: app.autoscale ? app.autoscale.min ?? 1 : 0, max: app.autoscale?.max, value: app.members ?? app.instances, required: true}), force(app)],
  act: (values) => operate(values, {kind: 'update', definitions: [{id: app.id, instances: Number(typed(values, 'instances'))}]}),
});

/** @param {App} app */
export const suspend = (app) => ask({
  title: `Stop ${app.id}?`, button: 'Stop', about: 'All instances are stopped. The app’s configuration is kept; use “Scale…” to start it again.',
  fields: [Boolean(app.labels?.TROUPE_DOMAIN) && field('message', 'Message for visitors', {hint: 'Optional. Shown with status 503 until the app runs again.'}), force(app)],
  act: (values) => operate(values, {kind: 'stop', apps: [app.id], message: typed(values, 'message') || undefined}),
});

/** @param {App} app @param {string} warning */
export const restart = (app, warning) => ask({
  title: `Restart ${app.id}?`, button: 'Restart', about: `Running instances are replaced, a few at a time. ${warning}`.trim(), fields: force(app),
  async act(values) { // An app with volumes keeps its images, because a moved tag could keep its data elsewhere.
    const {app: {images = [], container}} = await read(`${appPath(app.id)}?embed=app.images`);
    const kept = container?.volumes?.length > 0 ? images : [];
    await operate(values, {kind: 'restart', apps: [app.id]}, ['', ...kept.map(encodeURIComponent)].join('&image='));
  },
});

/** @param {App} app */
export const destroy = (app) => ask({
  title: `Delete ${app.id}?`, button: 'Delete', danger: true, about: 'All instances are stopped, and the app’s configuration is deleted. This can’t be undone.', fields: [volumeWarning([app]), force(app)],
  async act(values) {
    await send('DELETE', `${appPath(app.id)}?${parameters(values)}`);
    location.hash = '#/apps';
  },
});

/** @param {App} app @param {any} task */
export const killInstance = (app, task) => ask({
  title: 'Kill this instance?', button: 'Kill', danger: true, about: [h('code', null, task.id), ' is killed and replaced by a new instance.'],
  act: () => send('DELETE', `${appPath(app.id)}/tasks/${encodeURIComponent(task.id)}`),
});

/** @param {App} app @param {string} task its ID */
export const wipe = (app, task) => ask({
  title: 'Give up this instance?', button: 'Give up', danger: true, about: [h('code', null, task), ' is replaced by an instance with empty volumes.'],
  act: () => send('DELETE', `${appPath(app.id)}/tasks/${encodeURIComponent(task)}?wipe=true`),
});

/** @param {string} id */
export const startGroup = (id) => ask({
  title: `Start group ${id}?`, button: 'Start', about: 'Its stopped apps start with their former numbers of instances, and its paused jobs continue.',
  act: (values) => operate(values, {kind: 'start', group: id}),
});

/** @param {string} id */
const groupPath = (id) => `/v2/groups${escaped(id)}`;

/** @param {string} id */
export const scaleGroup = (id) => ask({
  title: `Scale group ${id}`, button: 'Scale', fields: field('by', 'Multiply instances by', {type: 'number', min: 0, step: 'any', value: 2, required: true}),
  about: 'The number of instances of each app in the group is multiplied by this factor.',
  act: (values) => send('PUT', groupPath(id), {scaleBy: Number(typed(values, 'by'))}),
});

/** @param {string} id */
export const destroyGroup = (id) => ask({
  title: `Delete group ${id}?`, button: 'Delete', danger: true, about: 'All apps and jobs in the group are stopped and deleted. This can’t be undone.',
  fields: volumeWarning([...marathon.apps.values()].filter((app) => app.id.startsWith(`${id}/`))),
  async act(values) { // The request to Chronos shows its refusal, and covers a group without apps.
    await operate(values, {kind: 'delete', group: id}).catch((error) => {
      if (error.status !== 404) throw error;
    });
    if (servicesOf('chronos').length > 0) await send('DELETE', `/v1/scheduler/group${escaped(id)}`);
    location.hash = '#/apps';
  },
});

/** Removes the fields that Marathon adds to a definition. @param {any} definition */
export const withoutFacts = ({version, versionInfo, ...definition}) => withoutComputed(definition);

/** @param {App} app @param {any} [definition] an earlier one; without it, Marathon chooses the last one that worked */
export const useVersion = (app, definition) => ask({
  title: `Roll back to the ${definition ? `version of ${time(seconds(definition.version))}` : 'last version that worked'}?`, button: 'Roll back', wide: !!definition,
  fields: definition && later(plan(withoutFacts(definition))),
  act: (values) => operate(values, {kind: 'rollback', apps: [app.id], version: definition?.version}),
});

/** The form of an app. @param {any} app @param {boolean} made whether the app already exists */
const formOf = (app, made) => [
  h('div', {class: 'fields'},
    field('id', 'ID', {value: app.id, required: true, readonly: made, placeholder: '/shop/web', hint: made ? undefined : 'Use slashes to place the app in a group.'}),
    field('image', 'Image', {path: '/container/docker/image', value: app.container?.docker?.image ?? '', placeholder: 'nginx:1.29', hint: 'Empty: run the command without an image.'}),
    field('port', 'Port', {path: '/container/portMappings', type: 'number', min: 1, max: 65535, value: app.container?.portMappings?.[0]?.containerPort || '', placeholder: '80', hint: 'Of the program in the image. A port on the host of each instance leads there.'})),
  commandField(app),
  h('div', {class: 'fields'},
    !isComputed(app) && field('instances', 'Instances', {type: 'number', min: 0, value: app.instances ?? 1, required: true}),
    field('cpus', 'CPUs', {type: 'number', min: 0, step: 'any', value: app.cpus ?? 0.1, required: true}),
    field('mem', 'Memory in MB', {type: 'number', min: 0, step: 'any', value: app.mem ?? 64, required: true}),
    field('disk', 'Disk in MB', {type: 'number', min: 0, step: 'any', value: app.disk ?? 0})),
  h('div', {class: 'fields'},
    domainField(app),
    field('health', 'HTTP health check path', {path: '/healthChecks', value: app.healthChecks?.find((/** @type {any} */ check) => check.path)?.path ?? '', placeholder: '/', hint: 'Empty: no health check.'})),
  h('div', {class: 'fields'}, canaryFields(app)),
  h('div', {class: 'fields'}, variableFields(app)),
  h('div', {class: 'fields'}, volumeAndLabelFields(app)),
];

/** Applies the form to a definition and keeps the other fields. @param {FormData} values @param {any} app */
export function fromForm(values, app) {
  const text = (/** @type {string} */ name) => typed(values, name);
  const made = {...app, id: text('id'), instances: Number(text('instances')), cpus: Number(text('cpus')), mem: Number(text('mem')), disk: Number(text('disk'))};
  const set = (/** @type {string} */ name, /** @type {any} */ value) => { if (value) made[name] = value; else delete made[name]; };
  const {cmd, args} = commandFrom(values, app);
  set('cmd', cmd);
  set('args', args);
  const {env, secrets} = variablesFrom(values, app);
  set('env', env);
  set('secrets', (app.secrets || Object.keys(secrets).length > 0) && secrets);
  set('labels', labelsFrom(values, app));
  const image = text('image');
  const [port, mappings] = [Number(text('port')), app.container?.portMappings ?? []];
  if (image) made.container = {type: 'DOCKER', ...app.container, docker: {...app.container?.docker, image}};
  else if (port) throw new Error('Port: only programs in an image have one. Others listen on the port in the variable PORT0.');
  else if (app.container?.docker?.image) delete made.container;
  if (port && port !== mappings[0]?.containerPort) {
    made.container.portMappings = [{hostPort: 0, ...mappings[0], containerPort: port}, ...mappings.slice(1)];
    if (mappings.length === 0) made.networks = [{mode: 'container/bridge'}];
    delete made.portDefinitions;
  } else if (!port && mappings[0]?.containerPort) { // 0: the same port as on the host
    delete made.container?.portMappings;
    delete made.networks;
  }
  if (image && !made.networks && (app.confined || confines())) made.networks = app.networks ?? [{mode: 'container/bridge'}];
  if (image && !port && text('domain') && !app.labels?.TROUPE_DOMAIN) { // The image wouldn't listen on the port that Marathon adds by default.
    if (made.networks?.some((/** @type {any} */ {mode}) => mode !== 'host')) made.container.portMappings ??= [];
    else made.portDefinitions ??= [];
  }
  applyVolumes(values, made, app);
  applyCanaries(values, made);
  const path = text('health');
  const checks = app.healthChecks ?? [];
  const at = checks.findIndex((/** @type {any} */ check) => check.path);
  if (path && at >= 0) made.healthChecks = checks.with(at, {...checks[at], path});
  else if (path) made.healthChecks = [...checks, {protocol: 'HTTP', path, portIndex: 0, intervalSeconds: 10, gracePeriodSeconds: 60}];
  else if (at >= 0) made.healthChecks = checks.toSpliced(at, 1);
  return withoutComputed(made);
}

/** Creates an app. */
export const create = () => define({}, {
  title: 'New app', button: 'Deploy', form: (app) => formOf(app, false), fromForm,
  async plan(app) {
    if (marathon.apps.has(app.id) || marathon.apps.has(`/${app.id}`)) throw new Error('An app with this ID already exists.');
    return plan(app);
  },
  async act(app, values) {
    const {parts: [{targets: [{id}]}]} = await operate(values, {kind: 'create', definitions: [app]});
    location.hash = `#/apps${id}`;
  },
});

/** Edits the version that the page shows. Marathon keeps the changes that others make meanwhile. @param {App} app */
export async function edit(app) {
  const {id, version: base} = app;
  const definition = await read(`${appPath(id)}/versions/${encodeURIComponent(base)}`).then(withoutFacts, () => undefined);
  if (!definition) return; // The page makes the same request and shows the error.
  define(definition, {
    title: `Edit ${id}`, button: 'Deploy', form: (changed) => formOf(changed, true), fromForm, more: force(app),
    plan: (changed) => plan({...changed, id}, base),
    act: (changed, values) => operate(values, {kind: 'put', base, definitions: [{...changed, id}]}, '&partialUpdate=false'),
  });
}
