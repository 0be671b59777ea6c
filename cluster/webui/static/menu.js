// The menu in the header. Pages that are rarely needed are under one entry.

import {h, morph} from './dom.js';

/**
 * @typedef {{entries: string[][], more?: [string, string[][]][]}} Menu
 * An entry contains the first part of its address, its title, and the first parts of other addresses below it.
 * more: the titles and entries of the sections under “More”
 */

/** @param {HTMLElement} nav @param {Menu} menu @param {string} section the first part of the current address */
export function showMenu(nav, {entries, more = []}, section) {
  const isCurrent = (/** @type {string[]} */ [path, , ...below]) => [path, ...below].includes(section || entries[0][0]);
  const link = (/** @type {string[]} */ entry) => h('a', {href: `#/${entry[0]}`, 'aria-current': isCurrent(entry) && 'page'}, entry[1]);
  const sections = more.filter(([, below]) => below.length > 0);
  morph(nav, h('nav', null, entries.map(link), sections.length > 0 && h('details', {open: nav.querySelector('details')?.open ?? false},
    h('summary', {tabindex: 0, class: sections.some(([, below]) => below.some(isCurrent)) && 'current'}, 'More'),
    h('div', {class: 'more'}, sections.map(([title, below]) => h('div', {role: 'group', 'aria-label': title}, h('small', null, title), below.map(link)))))));
}

/** Closes “More” after a choice, a click elsewhere, or Escape. @param {HTMLElement} nav */
export function closeMenuWhenDone(nav) {
  const close = () => nav.querySelector('details')?.removeAttribute('open');
  addEventListener('click', ({target}) => target === nav.querySelector('summary') || close());
  addEventListener('hashchange', close);
  addEventListener('keydown', ({key}) => {
    if (key !== 'Escape') return;
    if (document.activeElement?.closest('nav details')) nav.querySelector('summary')?.focus();
    close();
  });
}
