// Shows the page for the current address, and updates it after changes.

import {byID, h, morph} from './dom.js';
import {closeMenuWhenDone, showMenu} from './menu.js';
import {loading} from './parts.js';
import {mayAnywhere} from './rights.js';

/** Returns the unescaped parts of the address. */
export function place() {
  const [path, query] = location.hash.replace(/^#?\/?/, '').split('?');
  /** @param {string} part */
  const decode = (part) => { try { return decodeURIComponent(part); } catch { return part; } };
  return {parts: path.split('/').map(decode), query: new URLSearchParams(query)};
}

/** Stores a setting of the view in the address, so that it can be shared. @param {string} name @param {string} value */
export function remember(name, value) {
  const {query} = place();
  if (value) query.set(name, value);
  else query.delete(name);
  const [path] = location.hash.split('?');
  history.replaceState(null, '', `${path || '#/'}${query.size > 0 ? `?${query}` : ''}`);
}

/**
 * Runs the pages.
 * @param {{name: () => string, menu: () => import('./menu.js').Menu, find: (parts: string[], query: URLSearchParams) => Page, source: () => {known: boolean, trouble: string}, help?: (trouble: string) => any}} site
 * name: of the cluster, or of the daemon and its cluster; help: returns what follows the error of the connection;
 * source: the state that the current page shows, with whether it has been read, and the error of the connection
 * @returns {() => void} to be called after each change
 */
export function run({name, menu, find, source, help}) {
  const [main, nav, connection] = ['main', 'nav', 'connection'].map(byID);
  /** @type {Page|undefined} */
  let page;
  let due = false;
  let again = false;
  let timer = 0;
  let wrong = '';

  function show() {
    const began = performance.now();
    const {known, trouble: problem} = source();
    morph(connection, h('p', null, problem ? [`${problem.replace(/\.?$/, '.')} Reconnecting…`, help?.(problem)] : known ? 'Live' : 'Connecting…'));
    connection.className = problem ? 'bad' : known ? 'live' : '';
    const create = document.querySelector('header:not(:has(#search)) #launch'); // On the master's pages, it depends on the page.
    create?.toggleAttribute('hidden', !mayAnywhere('deployer'));
    showMenu(nav, menu(), place().parts[0]);
    if (page && (known || page.early)) {
      document.title = `${page.title} – ${name()} at ${location.hostname}`;
      morph(main, h('main', null, page.show(changed), wrong && h('p', {class: 'notice failure', role: 'alert'}, wrong)));
    } else if (problem) morph(main, h('main', null, h('h1', null, page?.title), h('p', {class: 'empty'}, 'This page appears when the connection is back.')));
    return performance.now() - began;
  }

  /** Combines several changes in one update. The interval increases with the duration of an update. */
  function changed() {
    if (due) {
      again = true;
      return;
    }
    due = true;
    setTimeout(() => {
      again = false;
      const cost = document.hidden ? 0 : show();
      setTimeout(() => {
        due = false;
        if (again) changed();
      }, 5 * cost);
    }, 50);
  }

  /** Requests data for which there are no events. The interval increases with the duration of a request, up to 15 seconds. */
  async function refresh() {
    clearTimeout(timer);
    const asked = page;
    const began = performance.now();
    try {
      if (!document.hidden) await asked?.read?.(changed);
      wrong = '';
    } catch (error) {
      wrong = source().trouble ? '' : /** @type {Error} */ (error).message;
    }
    if (page !== asked) return;
    changed();
    timer = setTimeout(refresh, Math.min(15_000, Math.max(2000, 20 * (performance.now() - began))));
  }

  function route() {
    const {parts, query} = place();
    page?.leave?.();
    wrong = '';
    main.replaceChildren(loading());
    scrollTo(0, 0);
    page = find(parts, query);
    show();
    refresh();
  }

  byID('skip').onclick = (event) => { event.preventDefault(); main.focus(); };
  addEventListener('hashchange', () => {
    document.querySelector('dialog')?.close();
    route();
    if (!document.activeElement?.closest('#search')) main.focus({preventScroll: true}); // Users can continue typing.
  });
  closeMenuWhenDone(nav);
  addEventListener('done', refresh); // The user has changed something on this page.
  addEventListener('visibilitychange', () => document.hidden || refresh());
  addEventListener('keydown', (event) => {
    if (event.key !== '/' || event.ctrlKey || event.metaKey || /** @type {Element} */ (event.target).closest('input, textarea, select, dialog')) return;
    event.preventDefault();
    /** @type {HTMLElement|null} */ (document.querySelector('input[type=search]'))?.focus();
  });
  route();
  return changed;
}
