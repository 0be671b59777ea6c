// What everyAgent, autoscale and priority do to the number of an app's instances.

import {h} from './dom.js';

/** Reports whether Marathon determines the number of instances. @param {any} app */
export const isComputed = (app) => Boolean(app.everyAgent || app.autoscale);

/** Removes a computed number of instances, which may be outdated when the definition is sent. @param {any} definition */
export const withoutComputed = ({instances, ...definition}) => isComputed(definition) || instances === undefined ? definition : {...definition, instances};

/** Returns a short form of these fields for lists. @param {any} app */
export const scalingLabel = ({everyAgent, autoscale, priority}) => {
  const parts = [everyAgent && 'every agent', autoscale && `autoscale ${autoscale.min ?? 1}–${autoscale.max ?? 1}`, priority && `priority ${priority}`].filter(Boolean);
  return parts.length > 0 && h('small', {class: 'hits'}, parts.join(', '));
};
