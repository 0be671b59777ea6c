// The services for which the master forwards requests, such as Marathon, and the user's login.

import {at, forwarded, logIn, read, request} from './request.js';

/** @typedef {{name: string, kind: string, path: string, url: string, framework_id: string}} Service */

/** @type {Service[]} */
let services = [];

/** The beginning of the paths of each kind's API. */
const apis = {marathon: '/v2/', chronos: '/v1/scheduler/'};

/** Reads the services. The pages of apps and jobs use the first one of each kind. Disconnected services stay in the menu, because they usually return. @param {() => void} changed */
export async function readServices(changed) {
  const before = JSON.stringify(services);
  const {services: found} = await read('/services').catch(() => ({services: []})); // After a failure, the known ones stay.
  services = [...found, ...services.filter(({name}) => !found.some((/** @type {Service} */ service) => service.name === name))];
  if (JSON.stringify(services) === before) return;
  for (const [kind, api] of Object.entries(apis)) {
    const [first] = servicesOf(kind);
    if (first) forwarded[api] = first.path.replace(/\/$/, '');
    else delete forwarded[api];
  }
  changed();
}

/** @param {string} kind */
export const servicesOf = (kind) => services.filter((service) => service.kind === kind);

/**
 * Returns the app or job to which a task belongs, if the master forwards requests to its service.
 * @param {{framework: string, id: string, name: string}} task @returns {{name: string, href: string}|undefined}
 */
export function ownerOf({framework, id, name}) {
  const service = services.find(({framework_id}) => framework_id === framework);
  if (!service) return undefined;
  const start = service === servicesOf(service.kind)[0] ? '' : at(service.path);
  if (service.kind === 'marathon') { // The names of tasks are reversed, and not unique.
    const app = `/${id.replace(/\.instance-.*$|\.[^.]*$/, '').replaceAll('_', '/')}`;
    const isPod = /\.instance-[^.]*\.(?!_app\b)/.test(id); // Pods are in the list of apps, and have no page of their own.
    return {name: app, href: `${start}#/apps${isPod ? '' : app}`};
  }
  const job = name.replace(/^ChronosTask:/, '');
  return service.kind === 'chronos' ? {name: job, href: `${start}#/jobs/${encodeURIComponent(job)}`} : undefined;
}

/** Returns the name of the user who is logged in, if the cluster requires it. @returns {Promise<string>} */
export async function readUser() {
  const session = await read('/session').catch(() => undefined);
  return session?.expires ? session.principal : '';
}

export async function logOut() {
  await request('/session', {method: 'DELETE'});
  logIn();
}
