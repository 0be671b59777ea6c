// Actions for jobs. All require a confirmation.

import {planJob} from './changes.js';
import {api, chronos, inBothZones} from './chronosstate.js';
import {define, hidden, lines, pairs, unlessSame} from './definition.js';
import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {capital, time} from './format.js';
import {read, send} from './request.js';
import {confines, groupsWith} from './rights.js';

/** @param {string} name */
const jobPath = (name) => `${api}/job/${encodeURIComponent(name)}`;

/** @param {string} name */
export const runNow = (name) => ask({
  title: `Run ${name} now?`, button: 'Run', about: 'The job runs once, regardless of its schedule.',
  fields: field('arguments', 'Arguments', {spellcheck: 'false', hint: 'Appended to the command.'}),
  act: (values) => send('PUT', `${jobPath(name)}?${new URLSearchParams({arguments: typed(values, 'arguments')})}`),
});

/** @param {string} name */
export const kill = (name) => ask({
  title: `Kill the runs of ${name}?`, button: 'Kill', danger: true,
  about: 'Its running tasks are killed, and its waiting runs and retries are canceled. Its schedule continues.',
  act: () => send('DELETE', `${api}/task/kill/${encodeURIComponent(name)}`),
});

/** @param {{job: {name: string, parents: string[]}, dependents: string[]}} found */
export const remove = ({job: {name, parents}, dependents}) => ask({
  title: `Delete ${name}?`, button: 'Delete', danger: true, about: 'Running tasks are killed, and the history is deleted. This can’t be undone.',
  fields: dependents.length > 0 && h('p', null, 'These jobs run after it: ', h('strong', null, dependents.join(', ')), '. ',
    parents.length > 0 ? `They will run after ${parents.join(', ')} instead.` : 'Those without another parent get its schedule, from its next time on.'),
  async act() {
    await send('DELETE', jobPath(name));
    location.hash = '#/jobs';
  },
});

/** Returns the editable fields of a job, with its original schedule, which continues when it is sent again. @param {any} found */
const definitionOf = ({schedule, job: {successCount, errorCount, errorsSinceLastSuccess, lastSuccess, lastError, uris, ...job}}) => {
  const definition = {...job, schedule};
  for (const unused of job.parents.length > 0 ? ['schedule', 'scheduleTimeZone'] : ['parents']) delete definition[unused];
  return definition;
};

/** @param {any} definition */
const put = (definition) => send('POST', `${api}/${definition.parents?.length > 0 ? 'dependency' : 'iso8601'}`, definition);

/** Makes the changes from one definition to another. Chronos keeps those that others have made since. @param {any} base @param {any} job */
const change = (base, job) => send('POST', `${api}/edit`, {base, job});

/** @param {any} found */
export const disable = (found) => ask({
  title: `Disable ${found.job.name}?`, button: 'Disable', about: 'The job doesn’t run on its schedule until it is enabled, and isn’t retried. Current runs continue.',
  act: () => change(definitionOf(found), {...definitionOf(found), disabled: true}),
});

/** @param {any} found */
export const enable = (found) => ask({
  title: `Enable ${found.job.name}?`, button: 'Enable', about: 'The job runs on its schedule again. If runs were missed, one is made up for now.',
  act: () => change(definitionOf(found), {...definitionOf(found), disabled: false}),
});

/** @param {string} text */
const names = (text) => text.split(/[\s,]+/).filter(Boolean);

/** Describes the schedule of a job, or returns its error. @param {string} schedule @param {string} zone @param {string[]} parents */
async function meaning(schedule, zone, parents) {
  if (schedule && parents.length > 0) throw new Error('Set a schedule or dependencies, not both.');
  if (parents.length > 0) {
    const unknown = parents.filter((name) => !chronos.jobs.has(name));
    if (unknown.length > 0) throw new Error(`Job “${unknown[0]}” doesn’t exist.`);
    return 'Runs when all these jobs have succeeded.';
  }
  if (!schedule) throw new Error('Enter a schedule, or jobs to run after.');
  const {words, runs} = await read(`${api}/schedule?${new URLSearchParams({schedule, zone})}`);
  const [first, ...others] = runs.map((/** @type {string} */ run) => {
    const there = inBothZones(run, zone);
    return time(Date.parse(run) / 1000).slice(0, 16) + (there && ` (${there})`);
  });
  const now = Date.parse(runs[0]) <= Date.now();
  return `${words ? `${capital(words)}. ` : ''}${now ? 'First now' : `First ${first}`}${others.length > 0 ? `, then ${others[0]}` : ''}.`;
}

/** Returns the values by name. Variables with secrets stay objects, which the form keeps. @param {any} job @returns {Record<string, any>} */
const variablesOf = (job) => Object.fromEntries((job.environmentVariables ?? []).map((/** @type {any} */ variable) => [variable.name, variable.secret ? variable : variable.value]));

/** The form of a job. @param {any} job @param {boolean} made whether the job already exists */
function formOf(job, made) {
  const said = h('p', {class: 'answer', role: 'status', id: 'meaning'});
  const value = (/** @type {string} */ name) => /** @type {HTMLInputElement} */ (said.closest('form')?.elements.namedItem(name)).value.trim();
  let asked = 0;
  const tell = async () => {
    const turn = ++asked;
    await new Promise((resolve) => setTimeout(resolve, 300)); // The user is still typing.
    if (turn !== asked || !said.isConnected) return;
    const [text, wrong] = await meaning(value('schedule'), value('zone'), names(value('parents'))).then((text) => [text, false], (error) => [error.message, true]);
    if (turn !== asked) return;
    said.textContent = wrong && made ? '' : text; // The list of changes shows the same error.
    said.className = wrong && !made ? 'answer notice hint' : 'answer';
  };
  if (made) tell();
  const {TROUPE_GROUP: group = '', ...variables} = variablesOf(job);
  return [
    h('div', {class: 'fields'},
      field('name', 'Name', {value: job.name, required: true, readonly: made, pattern: '[\\w.\\-]+', title: 'Letters, digits, “.”, “-” and “_”', placeholder: 'backup'}),
      field('group', 'Group', {value: group, spellcheck: 'false', placeholder: '/shop', hint: 'Decides who can manage the job.'}),
      field('image', 'Image', {value: job.container?.image ?? '', spellcheck: 'false', placeholder: 'postgres:17', hint: 'Empty: run the command without an image.'}),
      field('owner', 'Owner', {value: job.owner ?? '', placeholder: 'ops@example.com', hint: 'Receives failure notifications.'})),
    field('command', 'Command', {rows: 3, value: job.command, spellcheck: 'false', placeholder: 'tar -czf /backup/srv.tgz /srv'}),
    h('div', {class: 'fields'},
      field('schedule', 'Schedule', {value: job.schedule ?? '', spellcheck: 'false', oninput: tell, placeholder: '30 2 * * *', hint: 'A cron expression, or an ISO 8601 interval such as R/2026-01-31T02:00:00/P1D.'}),
      field('zone', 'Time zone', {value: job.scheduleTimeZone ?? '', spellcheck: 'false', oninput: tell, placeholder: 'UTC', hint: 'Time zone of the schedule.'}),
      field('parents', 'Or run after these jobs', {value: (job.parents ?? []).join(', '), spellcheck: 'false', oninput: tell, placeholder: 'backup, check'})),
    said,
    h('div', {class: 'fields'},
      field('cpus', 'CPUs', {type: 'number', min: 0, step: 'any', value: job.cpus ?? 0.1, required: true}),
      field('mem', 'Memory in MB', {type: 'number', min: 0, step: 'any', value: job.mem ?? 128, required: true}),
      field('disk', 'Disk in MB', {type: 'number', min: 0, step: 'any', value: job.disk ?? 256, required: true}),
      field('retries', 'Retries', {type: 'number', min: 0, value: job.retries ?? 2, required: true, hint: 'After a failed run.'})),
    h('div', {class: 'fields'},
      field('env', 'Environment', {rows: 2, value: lines(variables), spellcheck: 'false', placeholder: 'NAME=value', hint: hidden(variables)}),
      field('description', 'Description', {rows: 2, value: job.description ?? ''})),
  ];
}

/** Applies the form to a definition and keeps the other fields. @param {FormData} values @param {any} job */
export function fromForm(values, job) {
  const text = (/** @type {string} */ name) => typed(values, name);
  const made = {...job, name: text('name'), owner: text('owner'), command: unlessSame(text('command'), job.command), description: unlessSame(text('description'), job.description)};
  for (const name of ['cpus', 'mem', 'disk', 'retries']) made[name] = Number(text(name));
  const variables = `${values.get('env')}\n${text('group') && `TROUPE_GROUP=${text('group')}`}`;
  made.environmentVariables = Object.entries(pairs(variables, 'Environment', variablesOf(job))).map(([name, value]) => typeof value === 'string' ? {name, value} : value);
  if (text('image')) made.container = {type: 'DOCKER', ...confines() && {network: 'BRIDGE'}, ...job.container, image: text('image')};
  else if (job.container?.image) delete made.container;
  const given = {schedule: text('schedule'), scheduleTimeZone: text('zone'), parents: names(text('parents'))};
  return {...made, ...given};
}

/** Checks the schedule of a job before it is sent. @param {any} job */
async function check({schedule = '', scheduleTimeZone = '', parents = [], ...job}) {
  await meaning(schedule, scheduleTimeZone, parents);
  return parents.length > 0 ? {...job, parents} : {...job, schedule, scheduleTimeZone};
}

/** Returns the initial values of a job. It is in the first group in which the user can create it. */
function newJob() {
  const [group = '/'] = groupsWith('deployer');
  return {scheduleTimeZone: Intl.DateTimeFormat().resolvedOptions().timeZone, ...group !== '/' && {environmentVariables: [{name: 'TROUPE_GROUP', value: group}]}};
}

/** Creates a job. */
export const create = () => define(newJob(), {
  title: 'New job', button: 'Create', form: (job) => formOf(job, false), fromForm,
  async act(job) {
    if (chronos.jobs.has(job.name)) throw new Error(`Job “${job.name}” already exists. Use “Edit…” on its page.`);
    await put(await check(job));
    location.hash = `#/jobs/${encodeURIComponent(job.name)}`;
  },
});

/** @param {any} found */
export const edit = (found) => define(definitionOf(found), {
  title: `Edit ${found.job.name}`, button: 'Save', form: (job) => formOf(job, true), fromForm,
  plan: async (job) => planJob({base: definitionOf(found), job: await check(job)}),
  act: async (job) => change(definitionOf(found), await check(job)),
});
