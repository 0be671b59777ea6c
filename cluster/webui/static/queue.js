// The launch queue, with the reasons for delays.

import {h} from './dom.js';
import {duration, number} from './format.js';
import {read} from './request.js';

/** @returns {Promise<any[]>} */
export const readQueue = async () => (await read('/v2/queue')).queue;

/** Returns the ID of the waiting app or pod. @param {any} item of /v2/queue @returns {string} */
export const idOf = (item) => (item.app ?? item.pod).id;

/** Descriptions of the reasons in /v2/queue. @type {Record<string, string>} */
const refusals = {
  UnfulfilledRole: 'were for another role, or had no resources for this one', UnfulfilledConstraint: 'were from agents that its constraints exclude',
  OutdatedAgent: 'were from agents that must be upgraded for it',
  ReservedForHigherPriority: 'were from agents that are kept free for an app that has preempted others',
  NoCorrespondingReservationFound: 'had no reservation for its volumes', AgentMaintenance: 'were from agents with upcoming maintenance',
  InsufficientCpus: 'had too few CPUs', InsufficientMemory: 'had too little memory', InsufficientDisk: 'had too little disk', InsufficientGpus: 'had too few GPUs',
  InsufficientPorts: 'did not have the required ports', DeclinedScarceResources: 'had GPUs, which are reserved for apps that need them',
};

/** Returns why instances have not been launched yet. @param {any} item of /v2/queue @param {any} [whose] */
export function waiting(item, whose) {
  const {timeLeftSeconds: left} = item.delay;
  const offers = item.processedOffersSummary;
  const reasons = offers.rejectSummaryLastOffers.filter((/** @type {any} */ reason) => reason.declined > 0);
  return h('div', {class: 'notice hint'}, h('strong', null, `${number(item.count)} ${item.count === 1 ? 'instance' : 'instances'}`, whose && [' of ', whose], item.count === 1 ? ' is' : ' are', ' waiting to be launched'), h('ul', null,
    left > 0 && h('li', null, `The last instances failed, so the next one is delayed for ${duration(left)}.`),
    left === 0 && item.volumeProblem && h('li', null, `Reason: ${item.volumeProblem.replaceAll('`', '')}.`),
    left === 0 && !item.volumeProblem && offers.processedOffersCount === 0 && h('li', null, 'Waiting for an offer. If none arrives, check that agents have free resources.'),
    left === 0 && !item.volumeProblem && reasons.map((/** @type {any} */ reason) =>
      h('li', null, `${number(reason.declined)} of the last ${number(reason.processed)} offers ${refusals[reason.reason] ?? `were refused: ${reason.reason}`}.`))));
}
