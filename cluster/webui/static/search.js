// The search in all lists.

import {agentState} from './agents.js';
import {appState} from './applist.js';
import {chronos, jobState, lastResult, readJobs} from './chronosstate.js';
import {cluster} from './cluster.js';
import {h} from './dom.js';
import {isOver} from './format.js';
import {badge, heading, link, notice, to} from './parts.js';
import {read} from './request.js';
import {servicesOf} from './services.js';
import {place} from './shell.js';
import {table} from './table.js';
import {taskTable, taskText} from './tasks.js';
import {whyName} from './why.js';

/** Connects the search box in the header with the results page. */
export function searchBox() {
  const form = /** @type {HTMLFormElement} */ (document.getElementById('search'));
  const input = /** @type {HTMLInputElement} */ (form.elements.namedItem('for'));
  const go = (/** @type {Event} */ event) => {
    event.preventDefault();
    const address = `#/search?${new URLSearchParams({for: input.value})}`;
    if (location.hash.startsWith('#/search')) location.replace(address);
    else if (input.value) location.hash = address;
    input.focus();
  };
  form.onsubmit = go;
  input.oninput = go;
  const update = () => {
    const {parts: [page], query} = place();
    const text = page === 'search' ? query.get('for') ?? '' : '';
    if (input.value !== text) input.value = text;
  };
  update();
  addEventListener('hashchange', update);
}

/** @typedef {{kind: string, name: string, href: string, state: () => any}} Owner an app or a job */

/**
 * Returns the apps and jobs whose names contain a text.
 * @param {string} text @param {string[]} failures receives the errors of services @returns {Promise<Owner[]>}
 */
async function readOwners(text, failures) {
  const name = text.trim().toLowerCase();
  const ofKind = async (/** @type {string} */ kind, /** @type {() => Promise<Owner[]>} */ find) => !name || servicesOf(kind).length === 0 ? [] :
    find().catch(({message}) => {
      failures.push(`${kind === 'marathon' ? 'Apps' : 'Jobs'} were not searched: ${message}`);
      return [];
    });
  return (await Promise.all([
    ofKind('marathon', async () => (await read(`/v2/apps?${new URLSearchParams({id: name, embed: 'apps.lastTaskFailure'})}&embed=state`)).apps.map((/** @type {any} */ app) =>
      ({kind: 'app', name: app.id, href: `#/apps${app.id}`, state: () => appState(app)}))),
    ofKind('chronos', async () => {
      await readJobs();
      return [...chronos.jobs.values()].filter((job) => job.name.toLowerCase().includes(name)).map((job) =>
        ({kind: 'job', name: job.name, href: to('jobs', job.name), state: () => [jobState(job), job.last && [' last run ', badge(...lastResult(job))]]}));
    }),
  ])).flat();
}

/** @param {string} text @returns {Page} */
export function search(text) {
  const reasons = whyName(text.trim());
  /** @type {Owner[]} */
  let owners = [];
  let omitted = '';
  return {
    title: `Search for ${text}`,
    async read() {
      const failures = /** @type {string[]} */ ([]);
      [owners] = await Promise.all([readOwners(text, failures), reasons.read()]);
      omitted = failures.join('\n');
    },
    show(changed) {
      const words = text.toLowerCase().split(/\s+/).filter(Boolean);
      const fits = (/** @type {string} */ what) => { const all = what.toLowerCase(); return words.every((word) => all.includes(word)); };
      const tasks = [...cluster.tasks.values()].filter((task) => fits(taskText(task))).reverse().sort((a, b) => Number(isOver(a.state)) - Number(isOver(b.state)));
      const agents = [...cluster.agents.values()].filter((agent) => fits(`${agent.host}:${agent.port} ${agent.hostname} ${agent.id}`));
      const frameworks = [...cluster.frameworks.values()].filter(({framework_info: info}) => fits(`${info.name} ${info.id.value} ${info.roles ?? info.role}`));
      return [
        h('div', null, omitted && notice(omitted)),
        heading(['Search for ', text]),
        owners.length > 0 && table({title: 'Apps and jobs', rows: owners, empty: '', changed, columns: [
          {title: 'Name', cell: ({name, href}) => link(href, name)}, {title: 'Kind', cell: ({kind}) => kind}, {title: 'State', cell: ({state}) => state()},
        ]}),
        reasons.show(({about}) => about !== 'task' || owners.length === 0), // Apps and jobs have their own state.
        owners.length + tasks.length + agents.length + frameworks.length === 0 && h('p', {class: 'empty'}, 'No matches for a name, ID, host, state or role.'),
        frameworks.length > 0 && table({title: 'Frameworks', rows: frameworks, empty: '', changed, columns: [
          {title: 'Name', cell: ({framework_info: info}) => link(to('frameworks', info.id.value), info.name || info.id.value)},
          {title: 'ID', cell: ({framework_info: info}) => h('code', null, info.id.value)},
        ]}),
        agents.length > 0 && table({title: 'Hosts', rows: agents, empty: '', changed, columns: [
          {title: 'Host', cell: (agent) => link(to('agents', agent.id), `${agent.host}:${agent.port}`)}, {title: 'State', cell: agentState},
          {title: 'ID', cell: (agent) => h('code', null, agent.id)},
        ]}),
        tasks.length > 0 && taskTable('Tasks', tasks, '', changed),
      ];
    },
  };
}
