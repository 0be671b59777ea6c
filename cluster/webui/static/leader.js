// Takes the page to the next leading master, with its address and its login. See cluster/api/internal/login/failover.go.

import {h} from './dom.js';
import {at, read} from './request.js';

/** The addresses of all masters, and the proof with which another one continues the login. @type {{masters: string[], handover: string}} */
let known = {masters: [], handover: ''};

/** Behind a proxy or a tunnel, which follow the leader themselves, the same addresses may be those of other machines. */
const others = () => known.masters.includes(globalThis.location?.host) ? known.masters.filter((address) => address !== location.host) : [];

/** Returns undefined if a master doesn't respond. @param {string} url @returns {Promise<boolean|undefined>} */
const leads = (url) => fetch(url, {credentials: 'omit', signal: AbortSignal.timeout(4000)})
  .then((response) => response.json()).then((answer) => !!answer.leads, () => undefined);

/** Opens this page on the master that leads. It returns only if the browser reaches none. */
export async function joinLeader() {
  const find = async (/** @type {string} */ address) => await leads(`//${address}/session/leader`) ? address : Promise.reject();
  const leader = await Promise.any(others().map(find)).catch(() => '');
  if (!leader) return;
  const [to, handover] = [`/${location.hash}`, known.handover];
  location.replace(`//${leader}/ui/login.html?${new URLSearchParams({to})}#${new URLSearchParams({handover})}`);
  await new Promise(() => {});
}

/** Follows the leader. It doesn't rely on the event stream, which stays open if the master's host fails. */
export async function watchLeader() {
  for (let renewed = 0; ;) {
    if (await leads(at('/session/leader')) !== true) await joinLeader();
    if (Date.now() - renewed > 60_000) {
      await read('/session/masters', {signal: AbortSignal.timeout(4000)}).then((answer) => {
        [known, renewed] = [answer, Date.now()];
      }, () => {}); // The former answer is needed when the master has failed.
    }
    await new Promise((resolve) => setTimeout(resolve, 2000));
  }
}

/** Links to this page on the other masters. A browser may reach them only after the user has accepted their certificates. */
export const otherMasters = () => others().length > 0 &&
  [' Open this page on ', others().map((address, i) => [i > 0 && ' or ', h('a', {href: `${location.protocol}//${address}/${location.hash}`}, address)]), '.'];
