// A line chart of a query's result over time.

/** @import { SqlResult } from "./types.js" */
import { html, useRef } from "./preact.js";
import { cellText, findMeasures } from "./sql_cells.js";
import { bucketWidth, timeTicks, wallClock, wallText } from "./time_axis.js";
import { useWidth } from "./use_width.js";
import { userText } from "./widgets.js";

const HEIGHT = 220;
const MARGIN = { top: 12, right: 32, bottom: 40, left: 48 };
const TICK_WIDTH = 84;
const GRID_LINES = 4;
const MAX_DOTS = 200;
const COLOURS = ["accent", "bad", "good", "violet", "warning", "teal", "muted", "text"];
const TIME = /^"(\d{4}-\d\d-\d\d)(T[\d:.]+)?(Z|[+-]\d\d:\d\d)?"$/;
const axisFormat = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** @typedef {{ name: string, points: [time: number, value: number][], hasZone: boolean }} Series */

/** @param {string} cell */
function parseTime(cell) {
  const [, day, time = "T00:00", zone = "Z"] = TIME.exec(cell) ?? [];
  return day ? Date.parse(day + time + zone) : NaN;
}

/**
 * The first column must be a time. Each column of numbers gives a line for each combination of the other columns.
 * @param {SqlResult} result
 * @returns {Series[]}
 */
export function findSeries({ columns, rows }) {
  const numeric = findMeasures({ columns, rows });
  // Whole numbers that tell the rows of one time apart are ids too.
  const countDistinct = () => new Set(rows.map((row) => JSON.stringify(row.filter((_, index) => !numeric[index])))).size;
  for (let first = numeric.indexOf(true); first !== numeric.lastIndexOf(true) && countDistinct() < rows.length; first = numeric.indexOf(true)) {
    if (rows.some((row) => row[first]?.includes("."))) break;
    numeric[first] = false;
  }
  const isEmpty = columns.map((_, index) => rows.every((row) => row[index] === "null"));
  const namesColumns = numeric.filter(Boolean).length > 1;
  /** @type {Map<string, Map<number, number>>} */
  const lines = new Map();
  for (const row of rows.filter(([time]) => time !== "null")) {
    const time = parseTime(row[0] ?? "");
    if (Number.isNaN(time)) return [];
    const labels = row.flatMap((cell, index) =>
      (index === 0 || numeric[index] || isEmpty[index] ? [] : [/^-?\d/.test(cell) ? `${columns[index]} ${cell}` : cellText(cell)]));
    for (const [index, cell] of row.entries()) {
      if (!numeric[index] || cell === "null") continue;
      const name = (namesColumns || labels.length === 0 ? [...labels, columns[index]] : labels).join(" · ");
      const points = lines.get(name) ?? new Map();
      // Two values at one time make no line.
      if (points.has(time) || !Number.isFinite(Number(cell))) return [];
      lines.set(name, points.set(time, Number(cell)));
    }
  }
  // Dates and times without a zone are drawn as they are written.
  const hasZone = rows.some(([time = ""]) => TIME.exec(time)?.[3]);
  const series = [...lines].map(([name, points]) => ({ name, hasZone, points: [...points].sort(([left], [right]) => left - right) }));
  return series.some(({ points }) => points.length > 1) ? series : [];
}

/**
 * The largest lines, each with its colour. A line keeps the colour that it has in `colours`, which is brought up to date.
 * @param {Series[]} series
 * @param {Map<string, string>} colours By the line's name.
 */
export function chooseLines(series, colours) {
  const sizes = new Map(series.map(({ name, points }) => [name, points.reduce((sum, [, value]) => sum + Math.abs(value), 0)]));
  const largest = new Set([...sizes].sort(([, left], [, right]) => right - left).slice(0, COLOURS.length).map(([name]) => name));
  for (const name of colours.keys()) if (!largest.has(name)) colours.delete(name);
  return series.filter(({ name }) => largest.has(name)).map((line) => {
    const colour = colours.get(line.name) ?? COLOURS.find((one) => ![...colours.values()].includes(one)) ?? "text";
    colours.set(line.name, colour);
    return { ...line, colour };
  });
}

/**
 * @param {(Series & { colour: string })[]} series
 * @param {number} width
 * @param {string} zone
 * @param {string} query
 */
function drawing(series, width, zone, query) {
  const wallOf = wallClock(zone);
  const all = series.flatMap(({ points }) => points);
  const extreme = (/** @type {0 | 1} */ axis, /** @type {typeof Math.min} */ choose) =>
    all.map((point) => point[axis]).reduce((best, one) => choose(best, one));
  const [start, end] = [extreme(0, Math.min), extreme(0, Math.max)];
  const [least, most] = [Math.min(0, extreme(1, Math.min)), Math.max(0, extreme(1, Math.max))];
  const rough = (most - least) / GRID_LINES || 1;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  const first = Math.floor(least / step);
  const steps = Math.max(Math.ceil(most / step) - first, 1);
  const x = (/** @type {number} */ time) => MARGIN.left + ((time - start) / (end - start || 1)) * (width - MARGIN.left - MARGIN.right);
  const y = (/** @type {number} */ value) => MARGIN.top + (1 - (value / step - first) / steps) * (HEIGHT - MARGIN.top - MARGIN.bottom);
  const label = (/** @type {number} */ time) => wallText(wallOf(time));
  const bucket = bucketWidth([...new Set(all.map(([time]) => time))].sort((left, right) => left - right), wallOf, query);
  const tickDistance = ((end - start) * TICK_WIDTH) / Math.max(width - MARGIN.left - MARGIN.right, TICK_WIDTH);
  const bottom = HEIGHT - MARGIN.bottom;

  const grid = Array.from({ length: steps + 1 }, (_, index) => (first + index) * step).map((value) => html`
    <line x1=${MARGIN.left} x2=${width - MARGIN.right} y1=${y(value)} y2=${y(value)} />
    <text x=${MARGIN.left - 8} y=${y(value) + 4} text-anchor="end">${axisFormat.format(value)}</text>`);
  const ticks = timeTicks(start, end, Math.max(tickDistance, bucket ?? 0), wallOf).map(({ time, label: text, date }) => html`
    <g class="tick" text-anchor="middle">
      <line x1=${x(time)} x2=${x(time)} y1=${MARGIN.top} y2=${bottom + 5} />
      <text x=${x(time)} y=${bottom + 19}>${text}</text>
      ${date && html`<text x=${x(time)} y=${bottom + 34}>${date}</text>`}
    </g>`);
  const lines = series.map(({ name, points, colour }) => {
    // A line ends before a bucket without a value.
    const continues = (/** @type {number} */ at) => (points[at]?.[0] ?? NaN) - (points[at - 1]?.[0] ?? NaN) <= 1.5 * (bucket ?? Infinity);
    const path = points.map(([time, value], at) => `${continues(at) ? "L" : "M"}${x(time).toFixed(1)} ${y(value).toFixed(1)}`);
    const dots = points.filter((_, at) => points.length <= MAX_DOTS || !(continues(at) || continues(at + 1)));
    return html`
      <g style=${{ color: `var(--${colour})` }}>
        <path class="line" d=${path.join("")} />
        ${dots.map(([time, value]) => html`<circle cx=${x(time)} cy=${y(value)} r="3"><title>${name}: ${value} at ${label(time)}</title></circle>`)}
      </g>`;
  });
  return html`
    <svg width=${width} height=${HEIGHT} role="img" aria-label="The result from ${label(start)} to ${label(end)}">${grid}${ticks}${lines}</svg>`;
}

/** @param {{ series: Series[], query: string, zone: string }} props */
export function SqlChart({ series, query, zone }) {
  const { ref, width } = useWidth();
  const shown = chooseLines(series, useRef(new Map()).current);
  return html`
    <div class="card-body">
      <div class="chart sql-chart" ref=${ref}>${width > 0 && drawing(shown, width, series[0]?.hasZone ? zone : "UTC", query)}</div>
      <ul class="sql-legend">
        ${shown.map(({ name, colour }) => html`<li style=${{ color: `var(--${colour})` }}>${userText(name)}</li>`)}
      </ul>
      ${series.length > shown.length && html`<p class="muted">The chart has the largest ${shown.length} of ${series.length} lines.</p>`}
    </div>`;
}
