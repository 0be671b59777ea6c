// What everyAgent, autoscale and priority do to the number of an app's instances.

import {h} from './dom.js';

/** @typedef {{kind: string, text: string, advice?: string}} ScalingNote */

/** Reports whether Marathon determines the number of instances. @param {any} app */
export const isComputed = (app) => Boolean(app.everyAgent || app.autoscale);

/** Removes a computed number of instances, which may be outdated when the definition is sent. @param {any} definition */
export const withoutComputed = ({instances, ...definition}) => isComputed(definition) || instances === undefined ? definition : {...definition, instances};

/** Returns a short form of these fields for lists. @param {any} app */
export const scalingLabel = ({everyAgent, autoscale, priority}) => {
  const parts = [everyAgent && 'every agent', autoscale && `autoscale ${autoscale.min ?? 1}–${autoscale.max}`, priority && `priority ${priority}`].filter(Boolean);
  return parts.length > 0 && h('small', {class: 'hits wide'}, parts.join(', '));
};

/** @param {ScalingNote[]} notes */
export const scalingNotes = (notes) => notes.length > 0 && h('div', {class: notes.some(({advice}) => advice) ? 'notice hint' : 'notice plain'}, h('strong', null, 'Notes on instances'),
  h('ul', null, notes.map(({text, advice}) => h('li', null, `${text[0].toUpperCase()}${text.slice(1)}. ${advice ?? ''}`))));
