// A line graph of the last five minutes.

import { html, svg } from "./dom.js";

/** @typedef {{label: string, values: (number | undefined)[]}} Series  a value for each moment */
/** @typedef {{ageMs: number, isIncomplete: boolean}} Moment */
/** @typedef {{ticks: number[], share: (value: number) => number}} Scale */

const SPAN_MINUTES = 5;
const SAMPLE_MS = 2000;
const MAX_JOINED_MS = 2.5 * SAMPLE_MS;  // samples that are further apart leave a gap
const HEIGHT = 140;
const MARGIN = { left: 54, right: 6, top: 10, bottom: 20 };

// From zero, in steps of 1, 2 or 5 times a power of ten.
/** @type {(values: number[]) => Scale} */
export function linearScale(values) {
  const most = Math.max(...values, 1);
  const power = 10 ** Math.floor(Math.log10(most / 4));
  const step = [1, 2, 5, 10].map((factor) => factor * power).find((one) => 4 * one >= most);
  const ticks = Array.from({ length: Math.ceil(most / step) + 1 }, (_, i) => i * step);
  return { ticks, share: (value) => value / ticks.at(-1) };
}

// For latencies: from 100 µs, with a tick at each power of ten.
/** @type {(values: number[]) => Scale} */
export function logScale(values) {
  const decades = Math.ceil(Math.log10(Math.max(...values, 10000) / 100));
  return {
    ticks: Array.from({ length: decades + 1 }, (_, i) => 100 * 10 ** i),
    share: (value) => Math.log10(value / 100) / decades,
  };
}

// `moments` are in time order. A missing value interrupts its line, and a lone value is a dot.
// `bound` precedes the latest values in the legend.
/**
 * @type {(options: {title: string, width: number, moments: Moment[], series: Series[],
 *   scaleOf: (values: number[]) => Scale, format: (value: number) => string,
 *   bound?: string}) => HTMLElement}
 */
export function graph({ title, width, moments, series, scaleOf, format, bound = "" }) {
  const scale = scaleOf(series.flatMap(({ values }) => values.filter((one) => one !== undefined)));
  const [right, bottom] = [width - MARGIN.right, HEIGHT - MARGIN.bottom];
  /** @type {(ageMs: number) => number} */
  const x = (ageMs) =>
    Math.round(right - (right - MARGIN.left) * Math.min(ageMs / (SPAN_MINUTES * 60000), 1));
  /** @type {(value: number) => number} */
  const y = (value) => Math.round(bottom - (bottom - MARGIN.top) * scale.share(value));
  /** @type {(values: number[], i: number) => boolean} */
  const joinsPrevious = (values, i) => values[i] !== undefined && values[i - 1] !== undefined &&
    moments[i - 1].ageMs - moments[i].ageMs <= MAX_JOINED_MS;
  /** @type {(values: number[]) => string} */
  const path = (values) => moments.map(({ ageMs }, i) => (values[i] === undefined ? ""
    : `${joinsPrevious(values, i) ? "L" : "M"}${x(ageMs)} ${y(values[i])}`)).join("");
  const dots = series.map(({ values }, n) => values.map((value, i) =>
    value !== undefined && !joinsPrevious(values, i) && !joinsPrevious(values, i + 1) &&
    svg("circle", { class: `series${n}`, cx: x(moments[i].ageMs), cy: y(value), r: 3 })));
  const outages = moments.map(({ ageMs, isIncomplete }, i) => {
    const left = x(moments[i - 1]?.ageMs ?? ageMs + SAMPLE_MS);
    return isIncomplete && svg("rect", {
      class: "outage", x: left, y: MARGIN.top, width: x(ageMs) - left, height: bottom - MARGIN.top,
    });
  });
  const valueAxis = scale.ticks.map((tick) => [
    svg("line", { class: "grid", x1: MARGIN.left, x2: right, y1: y(tick), y2: y(tick) }),
    svg("text", { x: MARGIN.left - 6, y: y(tick) + 4, "text-anchor": "end" }, format(tick))]);
  const timeAxis = Array.from({ length: SPAN_MINUTES + 1 }, (_, minutes) => svg("text",
    { x: x(minutes * 60000), y: HEIGHT - 4, "text-anchor": minutes === 0 ? "end" : "middle" },
    minutes === 0 ? "now" : `−${minutes} min`));
  const legend = series.map(({ label, values }, i) => html(`small.legend.series${i}`,
    `${label} ${values.at(-1) === undefined ? "–" : bound + format(values.at(-1))}`));
  return html("div.graph", html("h3", title, html("span.legends", legend)),
    svg("svg", { viewBox: `0 0 ${width} ${HEIGHT}`, role: "img", "aria-label": title },
      outages, valueAxis, timeAxis,
      series.map(({ values }, i) => svg("path", { class: `series${i}`, d: path(values) })), dots));
}
