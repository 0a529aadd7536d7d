// Charts of values over time. The lines are drawn in a square of 100 by 100 that the browser
// stretches, and the labels are placed in percent, so a chart fits any width without measuring it.

import { fill, h, svg } from "./dom.js";
import * as format from "./format.js";

/**
 * @typedef {object} Series
 * @property {string} name
 * @property {(number | null)[][]} points Pairs of a time in milliseconds and a value. Null is a gap.
 * @property {number} [color] The number of a colour, from 0 to 7.
 */

/**
 * @typedef {object} ChartOptions
 * @property {string} label
 * @property {Series[]} series
 * @property {(value: number) => string} [format]
 * @property {number} [from]
 * @property {number} [to]
 * @property {number} [height] In pixels.
 */

/**
 * A series with a value for each time of its chart. The value is undefined where the series has no point.
 * @typedef {{name: string, color: string, values: Sample[]}} Layer
 */
/** @typedef {number | null | undefined} Sample */

const COLORS = 8;
const VALUE_TICKS = 4;
const TIME_TICKS_MAX = 6;
const TIME_STEPS_SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21_600, 43_200, 86_400];
const STRETCHED = { viewBox: "0 0 100 100", preserveAspectRatio: "none" };

/**
 * Returns a chart with axes and a legend. The pointer and the arrow keys show single values.
 * @param {ChartOptions} options
 */
export function timeChart({ label, series, format: text = format.compact, from, to, height = 180 }) {
  const times = [...new Set(series.flatMap(({ points }) => points.map(([ms]) => ms ?? 0)))]
    .filter((ms) => ms >= (from ?? ms) && ms <= (to ?? ms))
    .sort((a, b) => a - b);
  const layers = toLayers(series, times);
  const measured = layers.flatMap((layer) => layer.values.filter(isNumber));
  const ticks = valueTicks(measured, text);
  const [start, end] = [from ?? times[0] ?? 0, to ?? times.at(-1) ?? 0];
  const x = (/** @type {number} */ ms) => (end > start ? (100 * (ms - start)) / (end - start) : 100);
  const y = (/** @type {number} */ value) => 100 - 100 * Math.min(1, value / ticks[ticks.length - 1]);
  const xs = times.map(x);

  const plot = h("div", { class: "chart-plot", role: "group", "aria-label": label, tabindex: 0 },
    ticks.map((tick) => h("span", { class: "chart-rule", style: { top: `${y(tick)}%` } }, h("span", null, text(tick)))),
    timeTicks(start, end).map(({ ms, name }) => h("span", { class: "chart-time", style: { left: `${x(ms)}%` } }, name)),
    svg("svg", { ...STRETCHED, "aria-hidden": true }, layers.map((layer) => draw(layer, xs, y, layers.length === 1))),
    measured.length === 0 && h("span", { class: "chart-empty" }, "No measurements yet"));
  addCursor(plot, xs, (index) => [
    h("div", { class: "muted" }, format.clock(times[index])),
    layers.map((layer) => entry(layer, layer.values[index], text)),
  ]);
  // The legend shows the latest point. A value from before a gap would pass for the present one.
  const legend = layers.map((layer) => entry(layer, layer.values.findLast((value) => value !== undefined), text));
  const axisWidth = `${largest(ticks.map((tick) => text(tick).length)) + 1}ch`;
  const style = { "--height": `${height}px`, "--axis": axisWidth };
  return h("div", { class: "chart", style }, plot, h("div", { class: "chart-legend" }, legend));
}

/**
 * @param {Series[]} series
 * @param {number[]} times
 * @returns {Layer[]}
 */
function toLayers(series, times) {
  return series.map(({ name, points, color }, position) => {
    const byTime = new Map(points.map(([ms, value]) => [ms, value]));
    return { name, color: `var(--series-${(color ?? position) % COLORS})`, values: times.map((ms) => byTime.get(ms)) };
  });
}

/**
 * @param {Layer} layer
 * @param {number[]} xs
 * @param {(value: number) => number} y
 * @param {boolean} isFilled
 */
function draw({ color, values }, xs, y, isFilled) {
  /** @type {number[][]} The indices of the points between two gaps. */
  const runs = [[]];
  values.forEach((value, index) => {
    if (isNumber(value)) runs[runs.length - 1].push(index);
    else if (value !== undefined) runs.push([]);
  });
  /** @type {(run: number[]) => string} */
  const trace = (run) => run.map((at) => `${xs[at].toFixed(2)} ${y(values[at] ?? 0).toFixed(2)}`).join("L");
  const drawn = runs.filter((run) => run.length > 0);
  const line = drawn.map((run) => `M${trace(run)}`).join("");
  // A point between two gaps has no line. "h0" draws a round cap there.
  const dots = drawn.filter((run) => run.length === 1).map((run) => `M${trace(run)}h0`).join("");
  const area = drawn.map((run) => `M${trace(run)}V100H${xs[run[0]].toFixed(2)}z`).join("");
  return svg("g", { style: { color } },
    isFilled && svg("path", { class: "chart-area", d: area }),
    svg("path", { class: "chart-line", d: line }),
    svg("path", { class: "chart-dots", d: dots }));
}

/**
 * Returns round values from 0 to the top of the scale. Whole values get whole ticks, and no two
 * ticks have the same label.
 * @param {number[]} values
 * @param {(value: number) => string} text
 */
function valueTicks(values, text) {
  const highest = largest(values);
  if (highest <= 0) return [0, 1];
  const isBinary = text(1024).includes("KiB");
  const unit = isBinary ? 1024 ** Math.max(0, Math.floor(Math.log2(highest) / 10)) : 1;
  const least = Math.max(highest / unit / VALUE_TICKS, values.every(Number.isInteger) ? 1 / unit : 0);
  const decade = 10 ** Math.floor(Math.log10(least));
  const step = unit * decade * ([1, 2, 5].find((factor) => factor * decade >= least) ?? 10);
  const ticks = Array.from({ length: Math.ceil(highest / step) + 1 }, (_, index) => index * step);
  return new Set(ticks.map(text)).size === ticks.length ? ticks : [0, Math.ceil(highest)];
}

/**
 * Returns round times that are not too close to the edges.
 * @param {number} start
 * @param {number} end
 */
function timeTicks(start, end) {
  const span = end - start;
  const step = 1000 * (TIME_STEPS_SECONDS.find((seconds) => span / seconds / 1000 <= TIME_TICKS_MAX) ?? span / 4000);
  const ticks = [];
  for (let ms = Math.ceil((start + span / 25) / step) * step; ms < end - span / 25; ms += step) {
    ticks.push({ ms, name: format.clock(ms).slice(0, step < 60_000 ? 8 : 5) });
  }
  return ticks;
}

/**
 * Lets the pointer and the arrow keys select a time, and shows its values.
 * @param {HTMLElement} plot
 * @param {number[]} xs
 * @param {(index: number) => import("./dom.js").Child} describe
 */
function addCursor(plot, xs, describe) {
  if (xs.length === 0) return;
  const tip = h("div", { class: "chart-tip" });
  const cursor = h("div", { class: "chart-cursor", hidden: true }, tip);
  let current = xs.length;
  plot.append(cursor);

  /** @param {number} index */
  function moveTo(index) {
    current = Math.min(xs.length - 1, Math.max(0, index));
    cursor.hidden = false;
    cursor.style.setProperty("left", `${xs[current]}%`);
    cursor.classList.toggle("flipped", xs[current] > 50);
    fill(tip, describe(current));
  }

  /** @param {PointerEvent} event */
  function follow(event) {
    const { left, width } = plot.getBoundingClientRect();
    const distances = xs.map((x) => Math.abs(x - (100 * (event.clientX - left)) / width));
    moveTo(distances.indexOf(Math.min(...distances)));
  }
  plot.addEventListener("pointerenter", follow);
  plot.addEventListener("pointermove", follow);
  plot.addEventListener("pointerleave", () => (cursor.hidden = true));
  plot.addEventListener("blur", () => (cursor.hidden = true));
  plot.addEventListener("keydown", (event) => {
    const index = { ArrowLeft: current - 1, ArrowRight: current + 1, Home: 0, End: xs.length }[event.key];
    // With Alt, the arrow keys move through the browser's history.
    if (index === undefined || event.altKey) return;
    event.preventDefault();
    tip.ariaLive = "polite";
    moveTo(index);
  });
}

/**
 * @param {Layer} layer
 * @param {Sample} value
 * @param {(value: number) => string} text
 */
function entry({ name, color }, value, text) {
  return h("span", { class: "chart-entry", style: { "--color": color } },
    h("span", null, name), " ", h("strong", null, isNumber(value) ? text(value) : "–"));
}

/** @param {number[]} values */
function largest(values) {
  return values.reduce((a, b) => Math.max(a, b), 0);
}

/**
 * @param {Sample} value
 * @returns {value is number}
 */
function isNumber(value) {
  return Number.isFinite(value);
}
