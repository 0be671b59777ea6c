// The space that files use on the disks of agents. The resource “disk” only counts what tasks have requested.

import {h} from './dom.js';
import {bytes} from './format.js';
import {bar} from './parts.js';
import {read} from './request.js';

/** @typedef {{agent_id: string, used_bytes: number, total_bytes: number}} Disk */

/** The latest measurements by agent ID. @type {Map<string, Disk>} */
let disks = new Map();
let lastRequest = {query: '', time: 0};

/** Measures the disk of one agent, or of all. The master refuses the latter in a large cluster. @param {string} [agent] */
export async function readDisks(agent) {
  const query = agent ? `?${new URLSearchParams({agent_id: agent})}` : '';
  if (query === lastRequest.query && Date.now() - lastRequest.time < 30_000) return;
  lastRequest = {query, time: Date.now()};
  /** @type {{disks: Disk[]}} */
  const response = await read(`/disk-usage${query}`).catch(() => ({disks: []}));
  disks = new Map(response.disks.map((disk) => [disk.agent_id, disk]));
}

/** Returns the used fraction of an agent's disk; 0 if it is unknown. @param {string} agent */
export const diskShare = (agent) => (disks.get(agent)?.used_bytes ?? 0) / (disks.get(agent)?.total_bytes || 1);

/** Returns the cell of a table. @param {string} agent */
export function diskCell(agent) {
  const disk = disks.get(agent);
  return disk && h('span', {class: 'share'}, `${bytes(disk.used_bytes)} / ${bytes(disk.total_bytes)}`, bar(diskShare(agent)));
}

/**
 * Returns the meter of one agent or of all measured ones; undefined without a measurement.
 * @param {number} allocated in MB @param {string} [agent]
 */
export function diskMeter(allocated, agent) {
  const measured = [...disks.values()].filter(({agent_id}) => !agent || agent_id === agent);
  if (measured.length === 0) return undefined;
  const used = measured.reduce((sum, disk) => sum + disk.used_bytes, 0);
  const total = measured.reduce((sum, disk) => sum + disk.total_bytes, 0);
  return h('div', {class: 'meter'}, h('div', {class: 'name'}, 'Disk'),
    h('p', null, h('strong', null, bytes(used)), ` of ${bytes(total)} used`, allocated > 0 && `, ${bytes(allocated * 2 ** 20)} allocated`), bar(used / (total || 1)));
}
