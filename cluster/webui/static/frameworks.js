// The list of frameworks, and the page of a framework.

import {teardown} from './actions.js';
import {actorTrees} from './actors.js';
import {cluster, usage} from './cluster.js';
import {h} from './dom.js';
import {ago, amounts, number} from './format.js';
import {badge, button, facts, heading, link, missing, resourceColumns, to} from './parts.js';
import {mayEnd, mayIn} from './rights.js';
import {table} from './table.js';
import {taskTables} from './tasks.js';
import {why} from './why.js';

/** @param {any} framework */
export const frameworkState = (framework) => framework.completed ? badge('completed', 'over') : framework.active ? badge('active', 'good') :
  badge(framework.connected ? 'inactive' : 'disconnected', 'warn');

/** @param {any} info */
const rolesOf = (info) => (info.roles?.length ? info.roles : [info.role ?? '*']).join(', ');

/** @param {{nanoseconds: number}|undefined} info */
const when = (info) => info && ago(info.nanoseconds / 1e9);

/** Returns the framework's address if it is a safe link. @param {any} info */
const ownPage = (info) => /^https?:\/\//i.test(info.webui_url ?? '') && info.webui_url;

/** @type {Page} */
export const frameworkList = {
  title: 'Frameworks',
  show(changed) {
    const used = usage('framework');
    const none = {tasks: 0, example: '', ...amounts()};
    const of = (/** @type {any} */ framework) => used.get(framework.framework_info.id.value) ?? none;
    const list = (/** @type {string} */ title, /** @type {any[]} */ rows, /** @type {string} */ empty) => table({
      title, rows, empty, changed, text: ({framework_info: info}) => `${info.name} ${info.id.value} ${info.user} ${rolesOf(info)}`,
      columns: [
        {title: 'Name', cell: (framework) => [link(to('frameworks', framework.framework_info.id.value), framework.framework_info.name || framework.framework_info.id.value),
          of(framework).tasks > 0 && [' ', h('small', null, of(framework).example, of(framework).tasks > 1 && ', …')]], by: ({framework_info: info}) => info.name},
        {title: 'State', cell: frameworkState},
        {title: 'Tasks', number: true, cell: (framework) => number(of(framework).tasks), by: (framework) => of(framework).tasks},
        {title: 'Roles', cell: ({framework_info: info}) => rolesOf(info), by: ({framework_info: info}) => rolesOf(info)},
        {title: 'User', cell: ({framework_info: info}) => info.user, by: ({framework_info: info}) => info.user},
        ...resourceColumns(of).filter(({title}) => title !== 'GPUs'),
        {title: 'Registered', cell: (framework) => when(framework.registered_time), by: (framework) => framework.registered_time?.nanoseconds},
      ],
    });
    const all = [...cluster.frameworks.values()];
    return [
      heading('Frameworks'),
      list('Registered frameworks', all.filter((f) => !f.completed), 'No frameworks registered. Use “troupe marathon” to keep services running, or “troupe execute” to run a single command.'),
      list('Completed frameworks', all.filter((f) => f.completed).reverse(), 'No completed frameworks.'),
    ];
  },
};

/** @param {string} id @returns {Page} */
export function oneFramework(id) {
  const reasons = why('framework', id);
  const actors = actorTrees(id);
  const mayObserve = () => {
    const {completed, framework_info: info} = cluster.frameworks.get(id) ?? {completed: true};
    return !completed && (mayIn('admin', '/') || labelOf(info, 'troupe.confined') && mayIn('deployer', labelOf(info, 'troupe.group')));
  };
  return {
    title: 'Framework', gradual: true,
    read: (changed) => Promise.all([reasons.read().then(changed), mayObserve() && actors.read()]),
    show: (changed) => showFramework(id, reasons.show(), mayObserve() && actors.show(changed), changed),
  };
}

/** @param {any} info @param {string} key */
const labelOf = (info, key) => info.labels?.labels?.find((/** @type {{key: string}} */ one) => one.key === key)?.value;

/** @param {string} id @param {any} reasons @param {any} actors @param {() => void} changed */
function showFramework(id, reasons, actors, changed) {
  const framework = cluster.frameworks.get(id);
  if (!framework) return missing('framework', id, 'The master only keeps the most recent frameworks.');
  const info = framework.framework_info;
  const page = ownPage(info);
  return [
    heading(['Framework ', info.name], frameworkState(framework),
      page && h('a', {class: 'button', href: page, rel: 'noopener noreferrer'}, 'Web UI'),
      !framework.completed && mayEnd(labelOf(info, 'troupe.group') ?? '/', labelOf(info, 'troupe.confined') === 'true') && button('Tear down…', () => teardown(id, info.name), true)),
    reasons,
    facts([
      ['Roles', rolesOf(info)], ['User', info.user], ['Principal', info.principal], ['Host', info.hostname],
      ['Registered', when(framework.registered_time)], ['Unregistered', when(framework.unregistered_time)], ['ID', h('code', null, id)],
    ]),
    actors,
    ...taskTables((task) => task.framework === id, changed),
  ];
}

/** The web UIs of active frameworks. */
export const frameworkPages = () => [...cluster.frameworks.values()].filter((f) => f.active && ownPage(f.framework_info))
  .map(({framework_info: info}) => ({name: info.name, url: info.webui_url}));
