// Shows the text of a file and appends new data.

import {Colors} from './ansi.js';
import {h} from './dom.js';
import {follow} from './files.js';
import {Log} from './log.js';
import {notice} from './parts.js';

/** The source of each log, by its path. @type {Record<string, [string, string]>} */
const writers = {'/master/log': ['master', 'troupe-master'], '/slave/log': ['agent', 'troupe-agent']};

/** Explains why a file or folder doesn't exist, and what to do. @param {Error & {status?: number}} error @param {string} path */
export function explain(error, path) {
  if (error.status !== 404) return error.message;
  if (!(path in writers)) return 'The file doesn’t exist. Agents delete the files of finished tasks after a week (--gc_delay), or earlier if disk space is low.';
  const [writer, unit] = writers[path];
  return `This ${writer} doesn’t write a log file. Start it with --log_dir=FOLDER to show the log here. With systemd, run “journalctl --unit=${unit}” on the host.`;
}

/** The maximum number of characters on the page. */
const longest = 2 << 20;

/**
 * @param {string} path
 * @param {(query: Record<string, string|number>) => string} where returns the address for a request
 */
export function output(path, where) {
  const name = path.slice(path.lastIndexOf('/') + 1);
  const left = new AbortController();
  const pre = h('pre', {'data-own': true, 'data-key': name, tabindex: 0, 'aria-label': name});
  const log = path in writers ? new Log(pre) : undefined;
  let colors = new Colors();
  let length = 0;
  let trouble = '';
  let begun = false;
  let empty = true;
  let told = () => {}; // the function that updates the page
  const show = (/** @type {string} */ text, /** @type {boolean} */ fresh) => {
    const atEnd = pre.scrollHeight - pre.scrollTop - pre.clientHeight < 40;
    if (fresh) {
      pre.textContent = '';
      [length, colors] = [0, new Colors()];
    }
    if (trouble) {
      trouble = '';
      told();
    }
    const pieces = log?.lines(text, fresh) ?? colors.nodes(text);
    for (const piece of pieces) pre.append(piece);
    length += pieces.reduce((sum, piece) => sum + (piece.textContent?.length ?? 0), 0);
    if (empty !== (length === 0)) {
      empty = !empty;
      told();
    }
    while (pre.childNodes.length > 1 && length > longest) {
      length -= pre.firstChild?.textContent?.length ?? 0;
      pre.firstChild?.remove();
    }
    if (atEnd) pre.scrollTop = pre.scrollHeight;
  };
  /** Retries after errors, because the file may be created later, and its agent may return. */
  async function keepOn() {
    for (let refused = false; !refused;) {
      await follow(where, left.signal, show).catch((error) => {
        trouble = explain(error, path);
        refused = error.status === 401 || error.status === 403;
      });
      if (left.signal.aborted) return;
      told();
      await new Promise((resolve) => setTimeout(resolve, 3000));
    }
  }
  return {
    leave: () => left.abort(),
    show(/** @type {() => void} */ changed) {
      if (!begun) {
        begun = true;
        told = changed;
        keepOn();
      }
      // The existing element is kept, with its scroll position.
      const state = trouble ? notice(trouble) : h('p', {class: 'empty'}, empty ? 'No output yet. ' : '', 'New lines appear automatically.');
      return [log ? h('div', {class: 'heading'}, log.controls(), state) : state, !(trouble && empty) && (pre.isConnected ? pre.cloneNode() : pre)];
    },
  };
}
