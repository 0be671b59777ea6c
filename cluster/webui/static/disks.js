// The space that files use on the disks of agents. The resource “disk” only counts what tasks have requested.

import {bytes} from './format.js';
import {bar, meter} from './parts.js';
import {read} from './request.js';

/** @typedef {{agent_id: string, used_bytes: number, total_bytes: number}} Disk */

/** The latest measurements by agent ID. @type {Map<string, Disk>} */
let disks = new Map();
let lastRequest = {query: '', time: 0};

/** Measures the disks of some agents, or of all. In a large cluster, the master refuses to measure all. @param {string[]} agents */
export async function readDisks(...agents) {
  const query = selecting(agents);
  if (query === lastRequest.query && Date.now() - lastRequest.time < 30_000) return;
  if (Date.now() - lastRequest.time > 60_000) disks = new Map(); // They are from an earlier visit.
  lastRequest = {query, time: Date.now()};
  /** @type {{disks: Disk[]}} */
  const response = await read(`/disk-usage${query}`).catch(() => ({disks: []}));
  disks = new Map(response.disks.map((disk) => [disk.agent_id, disk]));
}

/** Returns the query that selects agents. @param {string[]} agents */
export const selecting = (agents) => agents.length > 0 ? `?${new URLSearchParams(agents.map((id) => ['agent_id', id]))}` : '';

/** @param {string} agent */
export const diskOf = (agent) => disks.get(agent);

/**
 * Returns the meter for the disk of an agent; undefined without a measurement. The pages that an agent serves omit its ID.
 * @param {number} allocated in MB @param {string} [agent]
 */
export function diskMeter(allocated, agent) {
  const disk = agent ? disks.get(agent) : [...disks.values()][0];
  if (!disk) return undefined;
  const {used_bytes: used, total_bytes: total} = disk;
  return meter('Disk', bytes(used), [` of ${bytes(total)} used`, allocated > 0 && `, ${bytes(allocated * 2 ** 20)} allocated`], bar(used / (total || 1)));
}
