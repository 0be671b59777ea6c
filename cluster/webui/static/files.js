// Reads files of agents through the master, because the browser may not be able to connect to agents.

import {read} from './request.js';

/** The base path for requests. On a master they are forwarded; the pages of an agent read its own files. */
export const files = {root: '/agent-files'};

/**
 * Sends a request to an agent.
 * @param {string} agent @param {'browse'|'read'|'download'} what @param {Record<string, string|number>} query
 */
export const address = (agent, what, query) => `${files.root}/${what}?${new URLSearchParams({agent, .../** @type {any} */ (query)})}`;

/** @param {string} agent @param {string} path @returns {Promise<any[]>} */
export const list = (agent, path) => read(address(agent, 'browse', {path}));

/** The minimum size of an agent's response, unless the file ends. */
const piece = 32 << 10;

/**
 * @typedef {object} Reader receives the text of a file
 * @property {(skipped: number) => void} begin The following text replaces the previous one, and begins after this number of bytes.
 * @property {(text: string, times?: [number, number][]) => void} add times: indexes of lines, and the second in which they and the
 *   following ones were written, if the address asks for this
 */

/**
 * Reads new data at the end of a file until the signal is aborted. If the agent rotates the file, reading continues in
 * the next one.
 * @param {(query: Record<string, string|number>) => string} where returns the address for a request
 * @param {AbortSignal} signal @param {Reader} reader
 * @param {number} tail the number of bytes at the end of the file that are shown initially
 * @param {number} [pause] milliseconds between requests without new data
 */
export async function follow(where, signal, reader, tail, pause = 1000) {
  const {offset: size} = await read(where({offset: -1}), {signal});
  const offset = Math.max(0, size - tail);
  let {data, cursor, times, lost} = await read(where({offset, cursor: ''}), {signal});
  if (!cursor) return followFile(where, signal, reader, tail, pause);
  reader.begin(offset);
  while (!signal.aborted) {
    if (lost) reader.add('\n[Output is missing here. It was rotated out before this page could read it.]\n');
    if (data) reader.add(data, times);
    else await new Promise((resolve) => setTimeout(resolve, pause));
    ({data, cursor, times, lost} = await read(where({cursor}), {signal}));
  }
}

/**
 * Like follow, for agents of Apache Mesos, which return no cursor.
 * @param {(query: Record<string, string|number>) => string} where
 * @param {AbortSignal} signal @param {Reader} reader @param {number} tail @param {number} pause
 */
async function followFile(where, signal, reader, tail, pause) {
  let offset = -1;
  while (!signal.aborted) {
    const {offset: size} = await read(where({offset: -1}), {signal});
    if (offset < 0 || size < offset) { // the file is new or was truncated
      offset = Math.max(0, size - tail);
      reader.begin(offset);
    }
    while (offset < size && !signal.aborted) {
      const length = Math.min(size - offset, piece);
      const {data} = await read(where({offset, length}), {signal});
      reader.add(data);
      offset += length;
    }
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}
