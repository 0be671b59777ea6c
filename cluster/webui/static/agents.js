// The list of hosts, and the page of a host. Each one is an agent.

import {deactivate, drain, reactivate, removeLost, reserve, unreserve} from './actions.js';
import {cluster, readAgent, readAgents} from './cluster.js';
import {diskMeter, readDisks} from './disks.js';
import {h} from './dom.js';
import {ago, amounts, portsText, stateName} from './format.js';
import {historySection} from './history.js';
import {loadCharts, loads, percentage, readLoad} from './load.js';
import {badge, button, facts, heading, link, meters, resourceColumns, shareColumns, to} from './parts.js';
import {read} from './request.js';
import {may, operates} from './rights.js';
import {compare, table} from './table.js';
import {taskTables} from './tasks.js';
import {readTroubles, troubles} from './troubles.js';
import {why} from './why.js';

/** @typedef {import('./cluster.js').Agent} Agent */

/** @param {Agent} agent */
const stateOf = (agent) => agent.drain ? stateName(agent.drain.state ?? 'draining') : agent.deactivated ? 'deactivated' : agent.active ? 'active' : 'disconnected';

/** @param {Agent} agent */
export const agentState = (agent) => {
  const state = stateOf(agent);
  return badge(state, state === 'active' ? 'good' : state === 'disconnected' ? 'bad' : 'warn');
};

export const noAgents = ['No hosts yet. Add one with ', h('code', null, 'troupe host add'), ', or start ', h('code', null, 'troupe agent'), '.'];

/** @typedef {{id: string, host: string, since: number}} LostHost */

/** The unreachable agents. @type {LostHost[]} */
let lostHosts = [];

async function readLostHosts() {
  const {lost_slaves: lost = []} = await read('/slaves?impeded=true');
  const {hosts = []} = lost.length > 0 ? await read('/host-records') : {};
  lostHosts = lost.map((/** @type {any} */ {id, hostname, unreachable_time: since}) => {
    const joined = hosts.find((/** @type {any} */ {agent}) => agent?.id === id);
    return {id, since, host: joined?.display_name ?? joined?.hostname ?? (hostname || id)};
  });
  for (const {id, host} of lostHosts) cluster.lost.set(id, host);
}

/** @param {LostHost} lost */
const removeButton = (lost) => may('DRAIN_AGENT', 'MARK_AGENT_GONE') && button('Remove…', () => removeLost(lost), true);

/** @param {LostHost[]} rows @param {() => void} changed */
const lostTable = (rows, changed) => rows.length > 0 && table({
  title: 'Lost hosts', rows, changed, text: ({id, host}) => `${host} ${id}`,
  columns: [
    {title: 'Host', cell: ({id, host}) => link(to('agents', id), host), by: ({host}) => host},
    {title: 'State', cell: () => badge('unreachable', 'bad')},
    {title: 'Since', cell: ({since}) => ago(since), by: ({since}) => since},
    {title: 'Change', cell: removeButton},
  ],
});

/** @type {Page} */
export const agentList = {
  title: 'Hosts',
  read(changed) {
    readLoad().then(changed); // The page doesn't wait for an agent that may be down.
    return Promise.all([readAgents(), readLostHosts(), readTroubles()]);
  },
  show: (changed) => [heading('Hosts'), troubles(({kind}) => kind.startsWith('agent_')),
    h('div', null, lostTable(lostHosts.filter(({id}) => !cluster.agents.has(id)), changed)), loadCharts(), table({
    title: 'Registered agents', rows: [...cluster.agents.values()].sort((a, b) => compare(a.host, b.host) || a.port - b.port), changed, empty: noAgents,
    text: (agent) => `${agent.host}:${agent.port} ${agent.hostname} ${agent.id} ${stateOf(agent)}`,
    columns: [
      {title: 'Host', cell: (agent) => link(to('agents', agent.id), `${agent.host}:${agent.port}`), by: (agent) => `${agent.host}:${agent.port}`},
      {title: 'State', cell: agentState, by: stateOf},
      ...loads.map(({title, share}) => ({
        title: `${title} used`, number: true, cell: (/** @type {Agent} */ {id}) => percentage(share(id)), by: (/** @type {Agent} */ {id}) => share(id) ?? 0,
      })),
      ...shareColumns((/** @type {Agent} */ agent) => agent.used, (agent) => agent.total).filter(({title}) => title !== 'Disk').map((column) => ({...column, title: `${column.title} allocated`})),
      {title: 'Registered', cell: (agent) => ago(agent.registered), by: (agent) => agent.registered},
    ],
  })],
};

/** Reserved resources. @param {Agent} agent @param {Record<string, any[]>} reserved by role @param {() => void} changed */
const reservations = (agent, reserved, changed) => Object.keys(reserved).length > 0 && table({
  title: 'Reservations', rows: Object.entries(reserved).map(([role, resources]) => ({role, resources})), changed, empty: '',
  columns: [
    {title: 'Role', cell: ({role}) => role, by: ({role}) => role},
    ...resourceColumns((/** @type {{resources: any[]}} */ {resources}) => amounts(resources)),
    {title: 'Change', cell: ({role, resources}) => !resources.some((resource) => resource.reservations?.at(-1)?.type === 'DYNAMIC') ? 'static (set by agent flags)' :
      may('UNRESERVE_RESOURCES') && button('Unreserve…', () => unreserve(agent, role, resources), true)},
  ],
});

/** @param {string} id @returns {Page} */
export function oneAgent(id) {
  /** @type {any} */
  let more;
  const reasons = why('agent', id);
  const showHistory = historySection();
  return {
    title: 'Host', gradual: true,
    async read(changed) {
      readDisks(id).then(changed);
      [more] = await Promise.all([readAgent(id), reasons.read(), !cluster.agents.has(id) && readLostHosts()]);
    },
    show(changed) {
      const agent = cluster.agents.get(id);
      const tasks = taskTables((task) => task.agent === id, changed);
      const lost = lostHosts.find((host) => host.id === id);
      if (!agent) return [
        lost ? heading(['Host ', lost.host], badge('unreachable', 'bad'), removeButton(lost)) : heading('Host', badge('not registered', 'bad')),
        h('p', null, h('code', null, id)), reasons.show(),
        h('p', null, 'The agent has left the cluster or is not responding. Check its host and its log. It appears here when it registers again.'),
        tasks,
      ];
      return [
        heading(['Host ', agent.host], agentState(agent),
          operates() && h('a', {class: 'button', href: `${to('agents', id, 'browse')}?path=/slave/log`}, 'Log'),
          may('RESERVE_RESOURCES') && button('Reserve…', () => reserve(agent)),
          agent.deactivated || agent.drain ? stateOf(agent) !== 'draining' && may('REACTIVATE_AGENT') && button('Reactivate…', () => reactivate(agent)) :
            may('DEACTIVATE_AGENT') && button('Deactivate…', () => deactivate(agent)),
          !agent.drain && may('DRAIN_AGENT') && button('Drain…', () => drain(agent), true)),
        meters(agent.total, agent.used, agent.offered, diskMeter(agent.used.disk, id)),
        reasons.show(),
        showHistory({host: agent.hostname}, `${to('logs', 'group', '/')}?${new URLSearchParams({host: agent.hostname})}`, changed),
        ...tasks,
        reservations(agent, more?.reserved_resources_full ?? {}, changed),
        facts([
          ['ID', h('code', null, id)], ['Address', `${agent.hostname}:${agent.port}`], ['Version of the Mesos API', more?.version],
          ['Registered', ago(agent.registered)], ['Re-registered', more?.reregistered_time && ago(more.reregistered_time)],
          ['Attributes', Object.entries(more?.attributes ?? {}).map(([name, value]) => `${name}: ${value}`).join('; ')],
          ['Ports', portsText(more?.resources.ports)],
        ]),
      ];
    },
  };
}
