// Escape sequences of terminals in the output of tasks. Colors and emphasis are shown, and all others are removed.

import {h} from './dom.js';

/** A control sequence with its parameters and final character, a command for the window, or a short sequence. */
const sequence = /\x1b(?:\[([0-?]*)[ -/]*([@-~])|\][^\x07\x1b\n]*(?:\x07|\x1b\\)?|[ -/]*[0-~]?)/g;

/** The beginning of a sequence at the end of a text. */
const incomplete = /\x1b(?:\[[0-?]{0,64})?$/;

/** @param {string} text */
export const withoutEscapes = (text) => text.replace(sequence, '');

/** Returns the closest of the eight basic colors, which are readable on light and dark pages. @param {number[]} parts red, green and blue */
function basic(parts) {
  const [least, most] = [Math.min(...parts), Math.max(...parts)];
  return most - least < most / 4 ? 7 : parts.reduce((color, part, i) => color | Number(part > (least + most) / 2) << i, 0);
}

/** @param {number} n one of the 256 colors */
const indexed = (n) => n < 16 ? n % 8 : n >= 232 ? 7 : basic([36, 6, 1].map((unit) => Math.floor((n - 16) / unit) % 6));

/** The classes in style.css for the codes that start an emphasis. @type {Record<number, string>} */
const emphases = {1: 'bold', 2: 'faint', 3: 'italic', 4: 'underlined'};
/** The codes of emphases that a code ends. @type {Record<number, number[]>} */
const endings = {0: [1, 2, 3, 4], 22: [1, 2], 23: [3], 24: [4]};

/** Converts the parts of one output. A color lasts until the next sequence changes it. */
export class Colors {
  /** 7 is the color of other text. */
  #color = 7;
  /** @type {Set<number>} */
  #emphases = new Set();
  #rest = '';

  /** @param {string} part @returns {Node[]} */
  nodes(part) {
    const all = this.#rest + part;
    this.#rest = incomplete.exec(all.slice(-70))?.[0] ?? '';
    const text = all.slice(0, all.length - this.#rest.length);
    /** @type {Node[]} */
    const nodes = [];
    const add = (/** @type {string} */ run) => {
      const classes = [this.#color !== 7 && `ansi${this.#color}`, ...[...this.#emphases].map((code) => emphases[code])].filter(Boolean).join(' ');
      if (run) nodes.push(classes ? h('span', {class: classes}, run) : document.createTextNode(run));
    };
    let from = 0;
    for (const found of text.matchAll(sequence)) {
      add(text.slice(from, found.index));
      from = found.index + found[0].length;
      if (found[2] === 'm') this.#apply(found[1].split(';').map(Number));
    }
    add(text.slice(from));
    return nodes;
  }

  /** Backgrounds are ignored, because they could make the text unreadable. @param {number[]} codes */
  #apply(codes) {
    while (codes.length > 0) {
      const [code] = codes.splice(0, 1);
      if (code in emphases) this.#emphases.add(code);
      for (const ended of endings[code] ?? []) this.#emphases.delete(ended);
      if (code === 0 || code === 39) this.#color = 7;
      if (code >= 30 && code <= 37 || code >= 90 && code <= 97) this.#color = code % 10;
      if (code !== 38 && code !== 48) continue;
      const color = codes.shift() === 5 ? indexed(codes.shift() ?? 7) : basic(codes.splice(0, 3));
      if (code === 38) this.#color = color;
    }
  }
}
