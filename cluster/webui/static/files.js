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
 * Reads new data at the end of a file until the signal is aborted. If the agent rotates the file, reading continues in
 * the next one.
 * @param {(query: Record<string, string|number>) => string} where returns the address for a request
 * @param {AbortSignal} signal
 * @param {(text: string, fresh: boolean, times?: [number, number][]) => void} show receives new text; fresh: it replaces the previous
 * text; times: indexes of lines, and the second in which they and the following ones were written, if the address asks for this
 * @param {number} [pause] milliseconds between requests without new data
 * @param {number} [tail] the number of bytes at the end of the file that are shown initially
 */
export async function follow(where, signal, show, pause = 1000, tail = 256 << 10) {
  const {offset: size} = await read(where({offset: -1}), {signal});
  const offset = Math.max(0, size - tail);
  show('', true);
  let {data, cursor, times} = await read(where({offset, cursor: ''}), {signal});
  if (!cursor) return followFile(where, signal, show, pause, tail);
  while (!signal.aborted) {
    if (data) show(data, false, times);
    else await new Promise((resolve) => setTimeout(resolve, pause));
    ({data, cursor, times} = await read(where({cursor}), {signal}));
  }
}

/**
 * Like follow, for agents of Apache Mesos, which return no cursor.
 * @param {(query: Record<string, string|number>) => string} where
 * @param {AbortSignal} signal
 * @param {(text: string, fresh: boolean) => void} show @param {number} pause @param {number} tail
 */
async function followFile(where, signal, show, pause, tail) {
  let offset = -1;
  while (!signal.aborted) {
    const {offset: size} = await read(where({offset: -1}), {signal});
    if (offset < 0 || size < offset) { // the file is new or was truncated
      offset = Math.max(0, size - tail);
      show('', true);
    }
    while (offset < size && !signal.aborted) {
      const length = Math.min(size - offset, piece);
      const {data} = await read(where({offset, length}), {signal});
      show(data, false);
      offset += length;
    }
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}
