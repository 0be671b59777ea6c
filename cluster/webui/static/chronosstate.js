// The state of Chronos: its jobs according to the last response.

import {h} from './dom.js';
import {stateName, time} from './format.js';
import {badge} from './parts.js';
import {isDenial, read} from './request.js';
import {noteLevels} from './rights.js';
import {plain} from './why.js';

/**
 * @typedef {{name: string, description?: string, owner?: string, schedule?: string, words?: string, zone?: string, next?: string, left: number,
 *   parents?: string[], awaited?: string[], disabled?: boolean, state: string, obstacle?: string, retry?: number, running?: number, failures?: number,
 *   group?: string, last?: {state: string, ended: number, message?: string}}} Job
 */

export const chronos = {
  /** @type {Map<string, Job>} by name */
  jobs: new Map(),
  /** The name of the cluster, if it has one. */
  cluster: '',
  known: false,
  trouble: '',
};

/** The base path of the API. */
export const api = '/v1/scheduler';

/** Every page reads the jobs regularly, because there are no events. */
export async function readJobs() {
  try {
    const {jobs, cluster, levels} = await read(`${api}/overview`);
    noteLevels(levels);
    chronos.jobs = new Map(jobs.map((/** @type {Job} */ job) => [job.name, job]));
    [chronos.known, chronos.trouble, chronos.cluster] = [true, '', cluster];
  } catch (error) {
    if (isDenial(error)) [chronos.known, chronos.jobs] = [false, new Map()];
    chronos.trouble = /** @type {Error} */ (error).message;
    throw error;
  }
}

/** Returns the result of a run. @param {string} state of its task @returns {[string, string]} the text and its severity */
export function result(state) {
  if (state === 'TASK_FINISHED') return ['succeeded', 'good'];
  return state === 'TASK_KILLED' ? ['killed', 'over'] : [stateName(state), 'bad'];
}

/** Returns the result of a job's last run. @param {Job} job @returns {[string, string]} */
export const lastResult = (job) => job.last ? result(job.last.state) : ['none yet', 'over'];

/** @type {Record<string, string>} */
const stateKinds = {running: 'good', waiting: 'warn', retrying: 'warn'};

/** @param {Job} job @returns {[string, string]} */
export const stateOf = ({state, running = 0}) => [running > 1 ? `${running} ${state}` : state, stateKinds[state] ?? 'over'];

/** @param {Job} job */
export const jobState = (job) => [badge(...stateOf(job)), job.obstacle && h('small', null, ` ${plain(job.obstacle)}`)];

/** Formats a time of a job in the local time zone, and also in the job's own if it is different. @param {string} text with the job's own offset from UTC @param {string} [zone] */
export function inBothZones(text, zone) {
  const here = time(Date.parse(text) / 1000);
  const there = text.slice(0, 19).replace('T', ' ');
  return here === there ? '' : `${there.slice(0, 10) === here.slice(0, 10) ? there.slice(11, 16) : there.slice(0, 16)} in ${zone || `UTC${text.slice(19).replace('Z', '')}`}`;
}
