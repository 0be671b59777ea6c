// Actions of operators for tasks, agents and frameworks. All require a confirmation.

import {call} from './cluster.js';
import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {measured} from './format.js';
import {at, read, request, send, submit} from './request.js';
import {may} from './rights.js';
import {servicesOf} from './services.js';

/** @typedef {import('./cluster.js').Agent} Agent */

/** @param {string} text such as "30" @param {string} what */
function wholeSeconds(text, what) {
  if (!/^\d*$/.test(text)) throw new Error(`${what}: expected a number of seconds, such as 30, not “${text}”.`);
  return text;
}

/** @param {import('./cluster.js').Task} task */
export const killTask = (task) => ask({
  title: `Kill ${task.name || task.id}?`, danger: true, button: 'Kill',
  about: 'Its processes receive SIGTERM, and SIGKILL after the grace period. The framework is notified and may start a new task.',
  fields: field('grace', 'Grace period in seconds', {inputmode: 'numeric', hint: 'Empty: the task’s own.'}),
  act(values) {
    const grace = wholeSeconds(typed(values, 'grace'), 'Grace period in seconds');
    return submit('/kill-task', {frameworkId: task.framework, taskId: task.id, ...grace && {gracePeriod: `${grace}secs`}});
  },
});

/** Saves a file that a running task sees, such as one of its image. @param {import('./cluster.js').Task} task */
export const downloadFile = (task) => ask({
  title: `Download a file of ${task.name || task.id}`, button: 'Download', about: 'The file is read with the permissions of the task’s user.',
  fields: field('path', 'Path', {required: true, placeholder: '/etc/nginx/nginx.conf', spellcheck: 'false', hint: 'An absolute path is in its image, and a relative one in its sandbox.'}),
  async act(values) {
    const address = `/task-file?${new URLSearchParams({framework_id: task.framework, task_id: task.id, path: typed(values, 'path')})}`;
    await (await request(address)).body?.cancel(); // A download wouldn't show the reason for a refusal.
    h('a', {href: at(address), download: ''}).click();
  },
});

/** @param {string} id @param {string} name */
export const teardown = (id, name) => ask({
  title: `Tear down ${name || id}?`, danger: true, button: 'Tear down',
  about: 'All its tasks are killed, and it can’t register again with this ID. This can’t be undone.',
  act: () => submit('/teardown', {frameworkId: id}),
});

/** @param {Agent} agent */
const stopOffers = (agent) => call({type: 'DEACTIVATE_AGENT', deactivate_agent: {agent_id: {value: agent.id}}});

/**
 * Waits until Marathon has replaced the instances on a deactivated agent. The moves continue without this page.
 * @param {Agent} agent @param {(text: string) => void} say @param {AbortSignal} left
 */
async function moveInstances(agent, say, left) {
  const describe = (/** @type {any} */ move) => `${move.appId}: ${move.reason || move.state}`;
  for (;;) {
    left.throwIfAborted();
    /** @type {any[]} */
    const open = (await read(`/v2/moves?${new URLSearchParams({agentId: agent.id})}`)).moves.filter((/** @type {any} */ {state}) => state !== 'last');
    if (open.length === 0) return;
    if (open.some(({state}) => state === 'movable')) await send('POST', '/v2/tasks/delete?replace=true&minRunningTime=10s', {agentIds: [agent.id]});
    if (open.every(({state}) => state === 'pinned' || state === 'blocked')) {
      throw new Error(`These instances can’t move, and keep running:\n${open.map(describe).join('\n')}\nThe host stays deactivated. To stop them, drain it without replacements.`);
    }
    say(`${open.length} to move; ${describe(open[0])}`);
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}

/** @param {Agent} agent */
export const drain = (agent) => ask({
  title: `Drain ${agent.host}?`, danger: true, button: 'Drain',
  about: 'Its tasks are killed, so that frameworks can start them elsewhere. It gets no new offers until it is reactivated.',
  fields: [
    servicesOf('marathon').length > 0 && field('move', 'Start replacements of its apps first. The drain begins when they are ready, while this dialog is open.', {type: 'checkbox', checked: true}),
    field('grace', 'Maximum grace period in seconds', {inputmode: 'numeric', hint: 'Empty: each task’s own.'}),
    field('gone', 'Permanently remove the agent when it is drained', {type: 'checkbox'}),
  ],
  async act(values, say, left) {
    const grace = wholeSeconds(typed(values, 'grace'), 'Maximum grace period in seconds');
    if (values.has('move')) {
      await stopOffers(agent);
      await moveInstances(agent, say, left);
    }
    await send('POST', '/drain', {agent_id: {value: agent.id}, mark_gone: values.has('gone'), ...grace && {max_grace_period: {seconds: Number(grace)}}});
  },
});

/** @param {{id: string, host: string}} lost */
export function removeLost({id, host}) {
  let isGone = false;
  ask({
    title: `Remove ${host}?`, danger: true, button: 'Remove',
    about: 'Its tasks count as lost, and are started elsewhere. Make sure that the host is off, or they run twice. If it returns, it gets a new agent ID. ' +
      'To also revoke its credentials, run `troupe host remove --lost` instead.',
    fields: may('START_MAINTENANCE', 'STOP_MAINTENANCE') &&
      field('services', 'Also remove its master, and stop expecting its load balancer and other services', {type: 'checkbox', checked: true}),
    async act(values) {
      isGone ||= !!await send('POST', '/drain', {agent_id: {value: id}, mark_gone: true});
      if (values.has('services')) await send('POST', `/forget-service?${new URLSearchParams({service: '*', host})}`);
      location.hash = '#/agents';
    },
  });
}

/** @param {Agent} agent */
export const deactivate = (agent) => ask({
  title: `Deactivate ${agent.host}?`, button: 'Deactivate', about: 'It gets no new offers. Running tasks continue.', act: () => stopOffers(agent),
});

/** @param {Agent} agent */
export const reactivate = (agent) => ask({
  title: `Reactivate ${agent.host}?`, button: 'Reactivate', about: 'Its resources are offered to frameworks again.',
  act: () => call({type: 'REACTIVATE_AGENT', reactivate_agent: {agent_id: {value: agent.id}}}),
});

/** @param {Agent} agent */
export const reserve = (agent) => ask({
  title: `Reserve resources of ${agent.host}`, button: 'Reserve', about: 'The resources will only be offered to frameworks with this role.',
  fields: [field('role', 'Role', {required: true}), h('div', {class: 'fields'}, measured.filter(({name}) => agent.total[name] > 0).map(({name, title}) =>
    field(name, name === 'mem' || name === 'disk' ? `${title} in MB` : title, {type: 'number', min: 0, step: 'any'})))],
  act(values) {
    const resources = measured.filter(({name}) => Number(typed(values, name)) > 0).map(({name}) => ({
      name, type: 'SCALAR', scalar: {value: Number(typed(values, name))}, reservations: [{type: 'DYNAMIC', role: typed(values, 'role')}],
    }));
    if (resources.length === 0) throw new Error('Enter the resources to reserve.');
    return call({type: 'RESERVE_RESOURCES', reserve_resources: {agent_id: {value: agent.id}, resources}});
  },
});

/** @param {Agent} agent @param {string} role @param {any[]} resources in the format of /slaves */
export const unreserve = (agent, role, resources) => ask({
  title: `Remove the reservation for ${role}?`, button: 'Unreserve', danger: true, about: 'Tasks that use the resources must be stopped, and volumes on them destroyed, first.',
  act: () => call({type: 'UNRESERVE_RESOURCES', unreserve_resources: {
    agent_id: {value: agent.id},
    resources: resources.filter((resource) => resource.reservations?.at(-1)?.type === 'DYNAMIC').map(({role, reservation, ...resource}) => resource),
  }}),
});
