// Charts of values over time. uPlot draws them, and is loaded with the first one.

import {h} from './dom.js';
import {bytes, number, time} from './format.js';
import {at} from './request.js';

/** @typedef {{at: number, value: number, limit: number}} Point at: in milliseconds since 1970 */
/**
 * @typedef {{unit: 'bytes'|'number', points: Point[], step: number, limit: string, deployments?: number[], restarts?: number[], low?: boolean}} Chart
 * step: the usual time between points; limit: its name; low: it needs less space
 */

const formats = {bytes, number};

/** The shortest time on the axis in seconds, so that the first few points don't look like a trend. */
const shortestSpan = 15 * 60;

/**
 * Returns the times in seconds, values and limits, with gaps where points are missing. A point without neighbors
 * becomes a short line.
 * @param {Point[]} points @param {number} step
 */
export function columns(points, step) {
  const isGap = (/** @type {number} */ i) => !points[i - 1] || !points[i] || points[i].at - points[i - 1].at > 2.5 * step;
  const rows = points.flatMap(({at, value, limit}, i) => [
    ...isGap(i) && i > 0 ? [[at - 2 * step, null, null]] : [],
    ...isGap(i) && isGap(i + 1) ? [[at - step, value, limit]] : [],
    [at, value, limit],
  ]);
  return [rows.map(([at]) => Number(at) / 1000), rows.map((row) => row[1]), rows.map((row) => row[2] || null)];
}

/** @type {Promise<any>|undefined} */
let library;
const loadLibrary = () => library ??= Promise.all([h('script', {src: at('/ui/uplot/uplot.js')}), h('link', {rel: 'stylesheet', href: at('/ui/uplot/uplot.css')})].map((element) =>
  new Promise((onload, onerror) => document.head.append(Object.assign(element, {onload, onerror}))))).then(() => /** @type {any} */ (globalThis).uPlot);

/** Distances between the lines of an axis for bytes. */
const powersOfTwo = Array.from({length: 56}, (_, i) => 2 ** i);

/** Draws the chart in its attribute data-chart, so that pages update it like any other element. */
class Plot extends (globalThis.HTMLElement ?? Object) {
  static observedAttributes = ['data-chart'];
  /** @type {any} */
  #plot;
  /** @type {Chart} */
  #chart = {unit: 'number', points: [], step: 0, limit: ''};
  #readout = h('small', {class: 'readout'});
  #resized = new ResizeObserver(() => this.#draw());
  #scheme = matchMedia('(prefers-color-scheme: dark)');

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
    const [data, size] = [columns(this.#chart.points, this.#chart.step), {width: this.clientWidth, height: this.clientHeight}];
    if (this.#plot) {
      if (this.#plot.width !== size.width) this.#plot.setSize(size);
      this.#plot.setData(data);
    } else {
      this.replaceChildren(this.#readout);
      this.#plot = new uPlot({...size, ...this.#options(uPlot)}, data, this);
    }
  }

  /** Returns a function for the current value of a color in style.css. @param {string} name @param {number} [opacity] */
  #color = (name, opacity = 1) => () => {
    this.#readout.style.outlineColor = `var(--${name})`;
    return getComputedStyle(this.#readout).outlineColor.replace(')', `, ${opacity})`);
  };

  /** @param {any} uPlot */
  #options(uPlot) {
    const format = formats[this.#chart.unit];
    const axis = {stroke: this.#color('quiet'), font: '11px system-ui, sans-serif', grid: {stroke: this.#color('line'), width: 1}, ticks: {show: false}, gap: 4};
    return {
      legend: {show: false}, cursor: {y: false, drag: {x: false}, points: {show: false}}, padding: [10, 26, 0, 0],
      scales: {
        x: {range: (/** @type {any} */ _, /** @type {number} */ from, /** @type {number} */ to) => {
          const marks = this.#marks().map(([at]) => at).filter((at) => at > from - 60); // such as the deployment that started the first instance
          return [Math.min(from, to - shortestSpan, ...marks), Math.max(to, ...marks)];
        }},
        y: {range: (/** @type {any} */ _, /** @type {number} */ __, /** @type {number} */ top) => [0, 1.05 * top || 1]},
      },
      axes: [
        {...axis, size: 22, space: 80, incrs: [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600], grid: {show: false},
          values: (/** @type {any} */ _, /** @type {number[]} */ all) => all.map((at) => time(at).slice(11, all.every((other) => other % 60 === 0) ? 16 : 19))},
        {...axis, size: 56, space: 24, ...format === bytes && {incrs: powersOfTwo}, values: (/** @type {any} */ _, /** @type {number[]} */ all) => all.map((value) => format(value, 3))},
      ],
      series: [{},
        {stroke: this.#color('link'), fill: this.#color('link', 0.12), width: 1.5, points: {show: false}},
        {stroke: this.#color('quiet'), dash: [5, 4], points: {show: false}, paths: uPlot.paths.stepped({align: 1})}],
      hooks: {
        draw: [(/** @type {any} */ plot) => this.#drawMarks(plot)],
        setCursor: [(/** @type {any} */ {cursor: {idx}, data}) => {
          const [at, value, limit] = data.map((/** @type {number[]} */ column) => column[idx]);
          this.#readout.textContent = typeof value !== 'number' ? '' : `${time(at).slice(11)} · ${format(value)}${limit ? ` of ${format(limit)}` : ''}`;
        }],
      },
    };
  }

  /** Returns the times in seconds and colors of the vertical lines. @returns {[number, string][]} */
  #marks() {
    const {deployments = [], restarts = []} = this.#chart;
    return [...deployments, ...restarts].map((at, i) => [at / 1000, i < deployments.length ? 'good' : 'bad']);
  }

  /** Deployments have a dot at the top, and restarts at the bottom, so that they differ not only in color. @param {any} plot */
  #drawMarks(plot) {
    const {ctx, bbox: {top, height}, scales: {x: {min}}} = plot;
    for (const [at, color] of this.#marks().filter(([at]) => at >= min)) {
      const x = Math.round(plot.valToPos(at, 'x', true));
      ctx.fillStyle = this.#color(color)();
      ctx.fillRect(x, top, devicePixelRatio, height);
      ctx.beginPath();
      ctx.arc(x + devicePixelRatio / 2, color === 'good' ? top : top + height, 3 * devicePixelRatio, 0, 2 * Math.PI);
      ctx.fill();
    }
  }
}
globalThis.customElements?.define('time-plot', Plot);

/** Returns a chart. Screen readers receive a summary. @param {string} title @param {Chart} data */
export function chart(title, data) {
  const {points, unit, limit, low} = data;
  if (points.length === 0) return null;
  const [format, values, last] = [formats[unit], points.map(({value}) => value), points[points.length - 1]];
  const text = `${title}: ${format(last.value)} last, ${format(Math.min(...values))} to ${format(Math.max(...values))} since ${time(points[0].at / 1000).slice(11, 16)}; ${limit} ${format(last.limit)}`;
  return h('time-plot', {'data-own': true, 'data-key': title, 'data-chart': JSON.stringify(data), class: low && 'low', role: 'img', 'aria-label': text});
}

/** Explains the lines in the charts of an app. */
export const legend = () => h('small', {class: 'legend'}, ['used', 'requested', 'deployment', 'restart'].map((kind) => h('span', {class: kind}, kind)));
