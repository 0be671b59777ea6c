// Shows the page for the current address, and updates it after changes.
//
// A page appears when its data has been read during this visit. After a failure, the error is above it, and it loses its colors, which
// stand for current states. If the user may no longer view the data, only the error stays.

import {byID, h, morph} from './dom.js';
import {closeMenuWhenDone, showMenu} from './menu.js';
import {heading, loading, notice} from './parts.js';
import {prose} from './prose.js';
import {isDenial} from './request.js';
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
 * @param {{name: () => string, menu: () => import('./menu.js').Menu, find: (parts: string[], query: URLSearchParams) => Page, source: () => {known: boolean, trouble: string}, help?: () => any}} site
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
  let visit = 0;
  /** Whether the page has read its data. */
  let isRead = false;
  /** The error of its last read. @type {Error|undefined} */
  let wrong;

  /** @param {Page} page */
  function content(page) {
    const {known, trouble} = source();
    const failure = (trouble || wrong?.message)?.replace(/\.?$/, '.');
    const isShown = (known || page.early) && (isRead || !page.read || page.gradual) && !isDenial(wrong);
    main.classList.toggle('outdated', !!failure);
    return [
      h('div', null, failure && notice(prose(failure), isShown && (known || isRead) && ' This page shows the last known state.', !!trouble && help?.())),
      isShown ? page.show(changed) : failure ? heading(page.title) : loading(),
    ];
  }

  function show() {
    const began = performance.now();
    const {known, trouble: problem} = source();
    morph(connection, h('p', null, problem ? 'Reconnecting…' : known ? 'Live' : 'Connecting…'));
    connection.className = problem ? 'bad' : known ? 'live' : '';
    const create = document.querySelector('header:not(:has(#search)) #launch'); // On the master's pages, it depends on the page.
    create?.toggleAttribute('hidden', !mayAnywhere('deployer'));
    showMenu(nav, menu(), place().parts[0]);
    if (page) {
      document.title = `${page.title} – ${name()} at ${location.hostname}`;
      morph(main, h('main', null, content(page)));
    }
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
    if (document.hidden) return;
    const [asked, began] = [visit, performance.now()];
    const error = await page?.read?.(changed).then(() => undefined, (error) => error);
    if (visit !== asked) return;
    [wrong, isRead] = [error, !error || isRead && !isDenial(error)];
    clearTimeout(timer);
    changed();
    timer = setTimeout(refresh, Math.min(15_000, Math.max(2000, 20 * (performance.now() - began))));
  }

  function route() {
    const {parts, query} = place();
    page?.leave?.();
    [wrong, isRead] = [undefined, false];
    visit++;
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
