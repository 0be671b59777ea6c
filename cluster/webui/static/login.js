// The login page of a master. Browsers don't send the fragment to servers, which has a code of `troupe ui` or the handover of leader.js.

import {byID, h} from './dom.js';
import {at, read, send} from './request.js';

const main = byID('main');

/** Returns the page to open after the login, which must be on this server. */
function target() {
  const home = new URL(at('/'));
  try {
    const to = new URL(new URLSearchParams(location.search).get('to') ?? '', home);
    if (to.origin === home.origin && to.pathname.startsWith(home.pathname) && !to.pathname.endsWith('/ui/login.html')) return to.href;
  } catch { /* The address is invalid. */ }
  return home.href;
}

/** Logs in and opens the page. @param {Record<string, string>} proof */
async function logIn(proof) {
  await send('POST', '/session', proof);
  location.replace(target());
}

/** @param {string} label @param {string} name @param {string} type @param {string} complete */
const field = (label, name, type, complete) => h('p', null, h('label', null, label, ' ', h('input', {name, type, autocomplete: complete, required: ''})));

/** @param {string} [problem] */
async function show(problem) {
  const {required, principal, provider, standby} = await read('/session');
  if (standby) { // A login here would not be valid on the leading master.
    location.replace(at('/redirect') + new URL(target()).hash);
    return;
  }
  if (!required || principal && !problem) {
    location.replace(target());
    return;
  }
  const output = h('p', {role: 'alert', class: 'bad'}, problem ?? '');
  const form = /** @type {HTMLFormElement} */ (h('form', null,
    field('User name', 'principal', 'text', 'username'), field('Password', 'secret', 'password', 'current-password'),
    output, h('p', null, h('button', {type: 'submit', class: 'primary'}, 'Log in'))));
  form.style.maxWidth = '320px';
  form.onsubmit = async (event) => {
    event.preventDefault();
    const {principal, secret} = /** @type {any} */ (Object.fromEntries(new FormData(form)));
    await logIn({principal, secret}).catch((error) => { output.textContent = error.message; });
  };
  const other = provider && h('p', null, h('a', {href: `${at('/session/provider')}?${new URLSearchParams({to: target()})}`}, `Log in with ${provider}`));
  main.replaceChildren(h('h1', null, 'Log in'), ...(other ? [other] : []), form,
    h('p', null, 'On a host of the cluster, ', h('code', null, 'troupe ui'), ' prints an address that logs you in.'));
  /** @type {HTMLElement} */ (form.elements.namedItem('principal')).focus();
}

const proof = Object.fromEntries([...new URLSearchParams(location.hash.slice(1))].filter(([name, value]) => value && ['code', 'handover'].includes(name)));
const fail = (/** @type {Error} */ error) => main.replaceChildren(h('p', {class: 'notice'}, error.message));
history.replaceState(null, '', location.pathname + location.search); // The proof must not stay in the history.
if (proof.code || proof.handover) logIn(proof).catch((error) => show(proof.code && error.message)).catch(fail);
else show().catch(fail);
