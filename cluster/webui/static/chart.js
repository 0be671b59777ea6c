// Charts of values over time. uPlot draws them, and is loaded with the first one.

import {h} from './dom.js';
import {bytes, duration, number, time} from './format.js';
import {at} from './request.js';

/** @typedef {(number|null)[]} Values null is a gap */
/** @typedef {{name: string, values: Values, color: string, limit?: boolean}} Series color: a name in style.css; limit: it is dashed */
/** @typedef {{time: number, end?: number, color: string, row: number, text: string}} Mark row: its place in a chart without series */
/** @typedef {[number, number]} Range */
/**
 * @typedef {{unit: keyof typeof formats, times: number[], interval: number, series: Series[], notes?: string[], marks?: Mark[],
 *   incomplete?: boolean[], selected?: Range, axis?: boolean}} Chart
 * times: the beginnings of the intervals, in seconds since 1970 like all times; notes: more text for each interval; axis: whether it has times
 */

export const formats = {
  bytes, number,
  share: (/** @type {number} */ value) => `${number(100 * value, value < 0.1 ? 1 : 0)}%`,
  millis: (/** @type {number} */ value) => value < 1000 ? `${number(value, value < 10 ? 1 : 0)} ms` : value < 120_000 ? `${number(value / 1000, 1)} s` : duration(value / 1000),
};

/** The shortest time on the axis in seconds, so that the first few points don't look like a trend. */
const shortestSpan = 15 * 60;

/** More marks would hide the values. */
const mostLines = 60;

/**
 * Returns the columns for uPlot. Each value is a step as wide as its interval, so that one between gaps is visible too.
 * @param {Pick<Chart, 'times'|'interval'|'series'>} chart
 */
export function columns({times, interval, series}) {
  const isLast = (/** @type {number} */ i) => !(times[i + 1] - times[i] < 1.5 * interval);
  return [
    times.flatMap((at, i) => isLast(i) ? [at, at + interval - 0.2, at + interval - 0.1] : [at, times[i + 1] - 0.1]),
    ...series.map(({values}) => values.flatMap((value, i) => isLast(i) ? [value, value, null] : [value, value])),
  ];
}

/** @type {Promise<any>|undefined} */
let library;
const loadLibrary = () => library ??= Promise.all([h('script', {src: at('/ui/uplot/uplot.js')}), h('link', {rel: 'stylesheet', href: at('/ui/uplot/uplot.css')})].map((element) =>
  new Promise((onload, onerror) => document.head.append(Object.assign(element, {onload, onerror}))))).then(() => /** @type {any} */ (globalThis).uPlot);

/** Distances between the lines of an axis. */
const powersOfTwo = Array.from({length: 56}, (_, i) => 2 ** i);
const periods = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880].map((minutes) => 60 * minutes);

/** Midnight has the name of its day. @param {number} at */
const tick = (at) => time(at).endsWith('00:00:00') ? new Date(1000 * at).toDateString().replace(/ \w+ 0?(\d+) \d+/, ' $1') : time(at).slice(11, 16);

/**
 * Draws the chart in its attribute data-chart, so that pages update it like any other element. With onchange, the user can select a
 * range, which is the detail of that event. All such charts have one cursor.
 */
class Plot extends (globalThis.HTMLElement ?? Object) {
  static observedAttributes = ['data-chart'];
  /** @type {any} */
  #plot;
  /** @type {Chart} */
  #chart = {unit: 'number', times: [], interval: 0, series: []};
  #readout = h('small', {class: 'readout'});
  #resized = new ResizeObserver(() => this.#draw());
  #scheme = matchMedia('(prefers-color-scheme: dark)');
  /** The position at which the user has begun to select. @type {number|undefined} */
  #pressed;

  connectedCallback() {
    this.#resized.observe(this);
    this.#scheme.onchange = () => this.#plot?.redraw(true, true);
  }

  disconnectedCallback() {
    this.#resized.disconnect();
    this.#scheme.onchange = null;
    this.#plot?.destroy();
    this.#plot = undefined;
  }

  attributeChangedCallback() {
    if (this.isConnected) this.#draw();
  }

  async #draw() {
    const uPlot = await loadLibrary().catch(() => { library = undefined; }); // The next update tries again.
    if (!uPlot || this.clientWidth === 0) return; // It is hidden or was removed.
    this.#chart = JSON.parse(this.dataset.chart ?? '');
    const [data, size] = [columns(this.#chart), {width: this.clientWidth, height: this.clientHeight}];
    if (this.#plot) {
      if (this.#plot.width !== size.width) this.#plot.setSize(size);
      this.#plot.setData(data);
    } else {
      this.replaceChildren(this.#readout);
      this.#plot = new uPlot({...size, ...this.#options()}, data, this);
      if (this.onchange) this.#allowSelection(this.#plot.over);
    }
  }

  /** A drag selects the intervals that it touches, and a click one. @param {HTMLElement} area */
  #allowSelection(area) {
    /** @param {PointerEvent} event @returns {Range} */
    const rangeUntil = ({offsetX}) => {
      const {times, interval} = this.#chart;
      const ends = [this.#pressed ?? offsetX, offsetX].map((x) => times[Math.max(0, this.#indexAt(x))]);
      return [Math.min(...ends), Math.max(...ends) + interval];
    };
    area.onpointerdown = ({offsetX, pointerId, button}) => {
      if (button !== 0) return;
      this.#pressed = offsetX;
      area.setPointerCapture(pointerId);
    };
    area.onpointermove = (event) => {
      if (this.#pressed === undefined) return;
      this.#chart.selected = rangeUntil(event);
      this.#plot.redraw(false);
    };
    area.onpointerup = (event) => this.#pressed !== undefined && this.dispatchEvent(new CustomEvent('change', {detail: rangeUntil(event)}));
    area.onlostpointercapture = () => {
      this.#pressed = undefined;
      this.#draw();
    };
  }

  /** Returns the interval at a position; -1 before the first one. @param {number} x */
  #indexAt(x) {
    const at = this.#plot.posToVal(x, 'x');
    return this.#chart.times.findLastIndex((begin) => begin <= at);
  }

  /** Returns a function for the current value of a color in style.css. @param {string} name @param {number} [opacity] */
  #color = (name, opacity = 1) => () => {
    this.#readout.style.outlineColor = `var(--${name})`;
    return getComputedStyle(this.#readout).outlineColor.replace(')', `, ${opacity})`);
  };

  #options() {
    const {unit, series, axis: hasAxis} = this.#chart;
    const axis = {stroke: this.#color('quiet'), font: '11px system-ui, sans-serif', grid: {stroke: this.#color('line'), width: 1}, ticks: {show: false}, gap: 4};
    /** @param {(value: number) => string} format */
    const labels = (format) => (/** @type {any} */ _, /** @type {number[]} */ all) => all.map((value) => format(value));
    return {
      legend: {show: false}, padding: [10, 20, hasAxis ? 0 : 6, 0],
      cursor: {y: false, drag: {x: false}, points: {show: false}, ...this.onchange && {sync: {key: 'history'}}},
      scales: {
        x: {range: (/** @type {any} */ _, /** @type {number} */ from, /** @type {number} */ to) => [Math.min(from, to - shortestSpan), to]},
        y: {range: (/** @type {any} */ _, /** @type {number} */ __, /** @type {number} */ top) => [0, Math.max(1.05 * top, unit === 'share' ? 0.1 : 0) || 1]},
      },
      axes: [
        {...axis, size: hasAxis ? 22 : 0, space: 70, incrs: periods, values: labels(hasAxis ? tick : () => '')},
        {...axis, size: 56, space: 24, ...unit === 'bytes' && {incrs: powersOfTwo}, ...series.length === 0 && {grid: {show: false}},
          values: labels(series.length > 0 ? (value) => formats[unit](value, 3) : () => '')},
      ],
      series: [{}, ...series.map(({color, limit}, i) => ({
        stroke: this.#color(color), points: {show: false}, ...limit ? {dash: [5, 4]} : {width: 1.25}, ...i === 0 && {fill: this.#color(color, 0.12)},
      }))],
      hooks: {
        draw: [(/** @type {any} */ plot) => {
          plot.ctx.save(); // uPlot caches the fill color for its labels.
          this.#drawMarks(plot);
          plot.ctx.restore();
        }],
        setCursor: [(/** @type {any} */ {cursor: {left}}) => { this.#readout.textContent = left >= 0 && this.#plot ? this.#describe(this.#indexAt(left)) : ''; }],
      },
    };
  }

  /** @param {number} i an interval */
  #describe(i) {
    const {unit, times, interval, series, notes, marks = []} = this.#chart;
    if (i < 0) return '';
    const margin = Math.max(interval, (times[times.length - 1] - times[0]) / 200) / 2; // An interval can be narrower than the mark.
    const middle = times[i] + interval / 2;
    const texts = series.length > 0 ? series.map(({name, values}) => values[i] !== null && `${name} ${formats[unit](values[i])}`) :
      marks.filter(({time, end = time}) => time < middle + margin && end >= middle - margin).map(({text}) => text);
    return [time(times[i]).slice(5, 16), ...texts, notes?.[i]].filter(Boolean).join(' · ');
  }

  /** Each kind of mark has its own row, so that they differ not only in color. @param {any} plot */
  #drawMarks(plot) {
    const {ctx, bbox: {left, width, top, height}} = plot;
    const {times, interval, series, marks = [], incomplete = [], selected} = this.#chart;
    const position = (/** @type {number} */ at) => Math.round(Math.min(Math.max(plot.valToPos(at, 'x', true), left), left + width));
    /** @param {string} color @param {Range} range @param {number} least the minimum width in pixels */
    const fill = (color, [from, to], least, y = top, tall = height) => {
      ctx.fillStyle = color;
      ctx.fillRect(position(from), y, Math.max(position(to) - position(from), least * devicePixelRatio), tall);
    };
    const gray = this.#color('quiet', 0.16)();
    for (const [i, at] of times.entries()) if (incomplete[i]) fill(gray, [at, at + interval], 0);
    if (selected) fill(this.#color('link', 0.2)(), selected, 2);
    if (series.length > 0 && marks.length > mostLines) return;
    for (const [color, same] of Map.groupBy(marks, (mark) => mark.color)) {
      const style = this.#color(color, series.length > 0 ? 0.45 : 1)();
      for (const {time, end = time, row} of same) {
        if (series.length === 0) fill(style, [time, end], 4, top + row * height / 4, height / 5);
        else if (time >= times[0]) fill(style, [time, time], 1);
      }
    }
  }
}
globalThis.customElements?.define('time-plot', Plot);

/** Returns a chart. Screen readers receive a summary. @param {string} title @param {Chart} data @param {(range: Range) => void} [select] */
export function chart(title, data, select) {
  const {unit, series, marks = [], axis} = data;
  const summary = series.map(({name, values}) => `${name} up to ${formats[unit](Math.max(0, ...values.map(Number)))}`).join(', ') || marks.length;
  return h('time-plot', {
    'data-own': true, 'data-key': [title, axis, ...series.map(({name}) => name)].join(), 'data-chart': JSON.stringify(data), class: axis && 'with-axis',
    role: 'img', 'aria-label': `${title}: ${summary}`, onchange: select && ((/** @type {CustomEvent} */ {detail}) => select(detail)),
  });
}
