// The graph of dependent jobs, with their last results.

import {chronos, lastResult, readJobs, stateOf} from './chronosstate.js';
import {h, svg} from './dom.js';
import {number} from './format.js';
import {childrenIn, layers} from './layers.js';
import {heading, to} from './parts.js';
import {place, remember} from './shell.js';

/** @typedef {import('./chronosstate.js').Job} Job */

/** Sizes in pixels. Longer names are shortened in the middle. */
const [width, height, between, row, longest] = [168, 26, 44, 34, 22];

/** @param {string} name */
const short = (name) => name.length > longest ? `${name.slice(0, longest / 2)}…${name.slice(1 - longest / 2)}` : name;

/** Symbols, so that states can be recognized without colours. @type {Record<string, string>} */
const signs = {good: '✓', bad: '✗', over: '–', running: '▶'};

/** @param {Job[]} jobs their parents are in the list or ignored @param {string} [here] the job of the current page */
export function drawing(jobs, here) {
  const names = new Set(jobs.map((job) => job.name));
  const nodes = jobs.map((job) => ({name: job.name, parents: job.parents?.filter((parent) => names.has(parent))}));
  const {places, columns, rows} = layers(nodes);
  const at = (/** @type {string} */ name) => {
    const {column, row: line} = /** @type {import('./layers.js').Place} */ (places.get(name));
    return {x: 2 + column * (width + between), y: 4 + line * row};
  };
  const [wide, high] = [columns * (width + between) - between + 4, rows * row];
  return h('div', {class: 'graph', tabindex: 0, role: 'region', 'aria-label': 'Graph of dependencies'}, svg('svg', {width: wide, height: high, viewBox: `0 0 ${wide} ${high}`},
    nodes.flatMap((node) => (node.parents ?? []).map((parent) => {
      const [from, end] = [at(parent), at(node.name)];
      const [x1, y1, x2, y2] = [from.x + width, from.y + height / 2, end.x, end.y + height / 2];
      return svg('path', {d: `M${x1},${y1} C${x1 + between / 2},${y1} ${x2 - between / 2},${y2} ${x2},${y2}`, class: [parent, node.name].includes(here ?? '') && 'here'});
    })),
    jobs.map((job) => {
      const {x, y} = at(job.name);
      const [word, kind] = job.running ? [stateOf(job)[0], 'running'] : lastResult(job);
      return svg('a', {href: to('jobs', job.name), 'aria-label': `${job.name}: ${word}`, class: [kind, job.disabled && 'disabled', job.name === here && 'here'].filter(Boolean).join(' ')},
        svg('title', null, `${job.name}: ${word}${job.disabled ? ', disabled' : ''}`), svg('rect', {x, y, width, height, rx: 4}),
        svg('text', {x: x + 8, y: y + 17.5}, signs[kind]), svg('text', {x: x + 24, y: y + 17.5, class: 'name'}, short(job.name)));
    })));
}

/** Returns a job with all its ancestors and descendants. @param {string} name @returns {Job[]} */
export function relatives(name) {
  /** @param {(job: Job) => string[]} next */
  const reach = (next) => {
    const found = new Set([name]);
    for (const one of found) for (const other of next(/** @type {Job} */ (chronos.jobs.get(one)))) if (chronos.jobs.has(other)) found.add(other);
    return found;
  };
  const children = childrenIn(chronos.jobs.values());
  const all = new Set([...reach((job) => job.parents ?? []), ...reach((job) => children(job).map((child) => child.name))]);
  return [...chronos.jobs.values()].filter((job) => all.has(job.name));
}

/** @type {Page} */
export const graph = {
  title: 'Dependencies', read: readJobs,
  show(changed) {
    const jobs = [...chronos.jobs.values()];
    const parents = new Set(jobs.flatMap((job) => job.parents ?? []));
    const connected = jobs.filter((job) => job.parents || parents.has(job.name));
    const filter = place().query.get('for') ?? '';
    const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
    const fits = connected.filter((job) => words.every((word) => `${job.name} ${stateOf(job)[0]} ${lastResult(job)[0]}`.toLowerCase().includes(word)));
    // Matching jobs are shown with their ancestors and descendants.
    const shown = words.length === 0 ? connected : [...new Set(fits.flatMap((job) => relatives(job.name)))];
    const alone = jobs.length - connected.length;
    return [
      heading('Dependencies', undefined, connected.length > 0 && h('input', {
        type: 'search', value: filter, placeholder: 'Job name, or “failed”', 'aria-label': 'Filter jobs', oninput(/** @type {any} */ event) { remember('for', event.target.value); changed(); },
      })),
      connected.length === 0 ? h('p', {class: 'empty'}, 'No job depends on another one. Select dependencies when you create or edit a job.') : [
        h('p', {class: 'empty'}, `A job runs when all jobs before it have succeeded. ✓ last run succeeded, ✗ last run failed, ▶ running.${alone > 0 ? ` ${number(alone)} other${alone > 1 ? 's have' : ' has'} no dependencies.` : ''}`),
        shown.length > 0 ? drawing(shown) : h('p', {class: 'empty'}, 'No matching jobs.'),
      ],
    ];
  },
};
