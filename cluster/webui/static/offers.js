// The list of current offers.

import {call} from './cluster.js';
import {h} from './dom.js';
import {amounts} from './format.js';
import {heading, resourceColumns} from './parts.js';
import {table} from './table.js';
import {agentLink, frameworkLink} from './tasks.js';

/** @type {any[]} */
let offers = [];

/** @type {Page} */
export const offerList = {
  title: 'Offers',
  async read() {
    const {get_frameworks: {frameworks = []}} = await (await call({type: 'GET_FRAMEWORKS'})).json();
    offers = frameworks.flatMap((/** @type {any} */ framework) => framework.offers ?? []);
  },
  show: (changed) => [heading('Offers'), table({
    title: 'Outstanding offers', rows: offers, changed,
    empty: 'No outstanding offers: frameworks have answered all offers, or don’t want any.',
    text: (offer) => `${offer.hostname} ${offer.id.value} ${offer.framework_id.value} ${offer.allocation_info?.role}`,
    columns: [
      {title: 'Framework', cell: (offer) => frameworkLink(offer.framework_id.value)},
      {title: 'Role', cell: (offer) => offer.allocation_info?.role ?? '*', by: (offer) => offer.allocation_info?.role},
      {title: 'Agent', cell: (offer) => agentLink(offer.agent_id.value), by: (offer) => offer.hostname},
      ...resourceColumns((/** @type {any} */ offer) => amounts(offer.resources)),
      {title: 'ID', cell: (offer) => h('code', null, offer.id.value)},
    ],
  })],
};
