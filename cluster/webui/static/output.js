// Shows the text of a file and appends new data.

import {Colors} from './ansi.js';
import {h} from './dom.js';
import {follow} from './files.js';
import {bytes} from './format.js';
import {Log} from './log.js';
import {button, notice} from './parts.js';
import {ifAbsent, read} from './request.js';

/** The source of each log, by its path. @type {Record<string, [string, string]>} */
const writers = {'/master/log': ['master', 'troupe-master'], '/slave/log': ['agent', 'troupe-agent']};

/** Explains why a file or folder doesn't exist, and what to do. @param {Error & {status?: number}} error @param {string} path */
export function explain(error, path) {
  if (error.status !== 404) return error.message;
  if (!(path in writers)) return 'The file doesn’t exist. Agents delete the files of finished tasks after a week by default, or earlier if disk space is low.';
  const [writer, unit] = writers[path];
  return `This ${writer} doesn’t write a log file. Start it with --log_dir=FOLDER to show the log here. With systemd, run “journalctl --unit=${unit}” on the host.`;
}

/** How many bytes at the end of a file are read at first and at most, and how many more the page keeps while the file grows. */
const [firstTail, longestTail, growth] = [256 << 10, 16 << 20, 2 << 20];

/**
 * @param {string} path
 * @param {(query: Record<string, string|number>) => string} where returns the address for a request
 */
export function output(path, where) {
  const name = path.slice(path.lastIndexOf('/') + 1);
  const pre = h('pre', {'data-own': true, 'data-key': name, tabindex: 0, 'aria-label': name});
  const log = path in writers ? new Log(pre) : undefined;
  /** @type {AbortController|undefined} */
  let reading;
  let colors = new Colors();
  let [tail, length, skipped] = [firstTail, 0, 0];
  /** Whether the text begins in the middle of a line, and whether a rotation has moved earlier text to another file. */
  let [isCut, isRotated] = [false, false];
  /** The distance from the end to which the user had scrolled before earlier text was loaded. */
  let position = 0;
  let [trouble, isBegun] = ['', false];
  let told = () => {}; // the function that updates the page

  /** @type {import('./files.js').Reader} */
  const reader = {
    begin(offset) {
      pre.textContent = '';
      log?.lines('', true);
      [length, skipped, isCut, colors] = [0, offset, offset > 0 && !log, new Colors()];
      [trouble, isBegun] = ['', true];
      told();
    },
    add(text) {
      const atEnd = pre.scrollHeight - pre.scrollTop - pre.clientHeight < 40;
      if (isCut) [text, isCut] = [text.slice(text.indexOf('\n') + 1), false];
      for (const piece of log?.lines(text, false) ?? colors.nodes(text)) {
        pre.append(piece);
        length += piece.textContent?.length ?? 0;
      }
      while (pre.childNodes.length > 1 && length > tail + growth) {
        const removed = pre.firstChild?.textContent?.length ?? 0;
        [length, skipped] = [length - removed, skipped + removed];
        pre.firstChild?.remove();
      }
      if (position > 0) pre.scrollTop = pre.scrollHeight - position;
      else if (atEnd) pre.scrollTop = pre.scrollHeight;
      if (skipped > 0 || length <= text.length) told();
    },
  };

  /** Retries after errors, because the file may be created later, and its agent may return. */
  async function keepOn() {
    reading?.abort();
    const {signal} = reading = new AbortController();
    for (let refused = false; !refused && !signal.aborted;) {
      try {
        isRotated = !log && await read(where({path: `${path}.1`, offset: -1}), {signal}).then(() => true, ifAbsent(false));
        await follow(where, signal, reader, tail);
      } catch (/** @type {any} */ error) {
        if (signal.aborted) return;
        [trouble, refused] = [explain(error, path), error.status === 401 || error.status === 403];
      }
      told();
      await new Promise((resolve) => setTimeout(resolve, 3000));
    }
  }

  function loadEarlier() {
    [tail, position] = [Math.min(longestTail, 8 * tail), pre.scrollHeight - pre.scrollTop];
    for (const event of ['wheel', 'pointerdown', 'keydown']) pre.addEventListener(event, () => { position = 0; }, {once: true});
    keepOn();
  }

  const extent = () => skipped > 0 ?
    [`The first ${bytes(skipped)} of this file aren’t shown. `, tail < longestTail ? button('Load earlier lines', loadEarlier) : 'Use “Download”.', ' '] :
    isRotated ? `Earlier output is in the file ${name}.1. ` : length === 0 && 'No output yet. ';

  return {
    leave: () => reading?.abort(),
    show(/** @type {() => void} */ changed) {
      told = changed;
      if (!reading) keepOn();
      const state = trouble ? notice(trouble) : h('p', {class: 'empty'}, isBegun ? [extent(), 'New lines appear automatically.'] : 'Loading…');
      // The existing element is kept, with its scroll position.
      return [log ? h('div', {class: 'heading'}, log.controls(), state) : state, !(trouble && length === 0) && (pre.isConnected ? pre.cloneNode() : pre)];
    },
  };
}
