// The log of a daemon: one formatted record per line, with a filter.

import {Colors, withoutEscapes} from './ansi.js';
import {h} from './dom.js';
import {place, remember} from './shell.js';

/** The severity of each level. @type {Record<string, number>} */
const severities = {warn: 1, warning: 1, error: 2, fatal: 2, panic: 2, critical: 2};
const kinds = ['', 'warn', 'bad'];

/** @param {unknown} value */
const valueText = (value) => typeof value === 'string' ? value : JSON.stringify(value);

/** The beginning of lines with a level: "ERROR …", "2026-01-31T02:00:00Z [warn] …", "level=error …", "E0131 02:00:00.000 …" in the format of glog. */
const levels = /^(?:[EF]\d{4} |[\d\s:.,+TZ()[\]<|-]*(?:fatal|panic|critical|severe|error|err)\b|.{0,80}\blevel=\W?(?:fatal|panic|error))|^(W\d{4} |[\d\s:.,+TZ()[\]<|-]*(?:warning|warn)\b|.{0,80}\blevel=\W?warn)/i;

/** For each minimum severity, an expression for the agents that matches at least these lines, also in records. */
export const levelPatterns = ['', 'err|fatal|panic|critical|severe|warn|^[EFW]\\d{4} ', 'err|fatal|panic|critical|severe|^[EF]\\d{4} '];

/** Returns the severity of a line that is not a record. @param {string} text */
export function severityOf(text) {
  const found = levels.exec(withoutEscapes(text));
  return !found ? 0 : found[1] ? 1 : 2;
}

/**
 * Formats a line. Lines that are not records, such as a stack trace, keep their text. Text that is written from right to
 * left doesn't affect what is added before the line.
 * @param {string} line @param {Colors} colors of the previous lines
 */
export function readable(line, colors) {
  /** @type {any} */
  let record;
  if (line.startsWith('{')) try { record = JSON.parse(line); } catch { /* no record */ }
  let [text, severity] = [line.replace(/\r$/, ''), severityOf(line)];
  if (typeof record?.message === 'string') {
    const {level = 'info', time = '', message, daemon, actor, ...more} = record;
    const who = actor ?? daemon;
    severity = severities[String(level).toLowerCase()] ?? 0;
    text = [time, String(level).padEnd(5), who && `${valueText(who)}:`, message, ...Object.entries(more).map(([name, value]) => `${name}=${valueText(value)}`)].filter(Boolean).join(' ');
  }
  return h('span', {'data-severity': severity, class: kinds[severity] || undefined}, h('bdi', {dir: 'ltr'}, colors.nodes(`${text}\n`)));
}

/** Filters the lines of a log. The filter is part of the address. */
export class Log {
  /** The beginning of an incomplete line. */
  #rest = '';
  /** Whether a complete line has been read. The visible part of a long log may start in the middle of a line. */
  #begun = false;
  #colors = new Colors();

  /** @param {HTMLElement} pre the element with the lines */
  constructor(pre) {
    this.pre = pre;
  }

  /** Adds new text as lines. @param {string} text @param {boolean} fresh it doesn't continue the previous text */
  lines(text, fresh) {
    const lines = ((fresh ? '' : this.#rest) + text).split('\n');
    this.#rest = lines.pop() ?? '';
    this.#begun &&= !fresh;
    if (!this.#begun && lines.length > 0) {
      this.#begun = true;
      if (!lines[0].startsWith('{')) lines.shift();
    }
    const made = lines.map((line) => readable(line, this.#colors));
    this.choose(made);
    return made;
  }

  /** Hides lines that don't match the filter. @param {Iterable<Element>} lines */
  choose(lines) {
    const {query} = place();
    const least = Number(query.get('severity') ?? 0);
    const words = (query.get('words') ?? '').toLowerCase().split(/\s+/).filter(Boolean);
    for (const line of lines) {
      const text = words.length > 0 ? line.textContent?.toLowerCase() ?? '' : '';
      line.toggleAttribute('hidden', Number(line.getAttribute('data-severity')) < least || !words.every((word) => text.includes(word)));
    }
  }

  /** The inputs of the filter. */
  controls() {
    const chosen = () => {
      this.choose(this.pre.children);
      this.pre.scrollTop = this.pre.scrollHeight;
    };
    return [levelSetting(chosen), setting('input', 'words', chosen, {type: 'search', placeholder: 'Filter', 'aria-label': 'Filter lines'})];
  }
}

/**
 * Returns a control whose value is a part of the address.
 * @param {'input'|'select'} tag @param {string} name @param {() => void} chosen @param {Record<string, any>} properties @param {string[][]} [options]
 */
export function setting(tag, name, chosen, properties, options = []) {
  const current = place().query.get(name) ?? '';
  const set = (/** @type {any} */ {target}) => {
    remember(name, target.value);
    chosen();
  };
  return h(tag, {name, ...tag === 'input' ? {value: current, oninput: set} : {onchange: set}, ...properties},
    options.map(([value, text]) => h('option', {'data-key': value, value, selected: value === current}, text)));
}

/** @param {() => void} chosen */
export const levelSetting = (chosen) =>
  setting('select', 'severity', chosen, {'aria-label': 'Log level'}, [['', 'All levels'], ['1', 'Warnings and errors'], ['2', 'Errors']]);
