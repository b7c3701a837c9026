// A bar chart of a query's result by category.

/** @import { SqlResult } from "./types.js" */
import { count } from "./format.js";
import { html } from "./preact.js";
import { cellText, findMeasures } from "./sql_cells.js";
import { userText } from "./widgets.js";

const MAX_BARS = 15;
const COLOURS = ["accent", "violet", "teal"];
const valueFormat = new Intl.NumberFormat("en", { maximumSignificantDigits: 6, maximumFractionDigits: 2, roundingPriority: "morePrecision" });

/** @typedef {{ labels: string[], measures: { name: string, values: (number | null)[] }[] }} Bars */

/**
 * The first column must be text or an id, and the columns without numbers must tell the rows apart.
 * @param {SqlResult} result
 * @returns {Bars | null}
 */
export function findBars({ columns, rows }) {
  const cells = columns.map((_, index) => rows.map((row) => row[index] ?? "null"));
  const numeric = findMeasures({ columns, rows });
  const measures = columns.flatMap((name, index) =>
    numeric[index] ? [{ name, values: (cells[index] ?? []).map((cell) => (cell === "null" ? null : Number(cell))) }] : []);
  const categories = rows.map((row) => row.filter((_, index) => !numeric[index]));
  const labels = categories.map((parts) => parts.map((cell) => (cell === "null" ? "NULL" : cellText(cell))).join(" · "));
  const isSummary = !numeric[0] && columns.length - measures.length <= 2 && measures.length > 0 && measures.length <= COLOURS.length;
  const isPlain = categories.every((parts) => parts.every((cell) => !/^[[{]/.test(cell)));
  return isSummary && isPlain && rows.length > 1 && new Set(labels).size === rows.length ? { labels, measures } : null;
}

/**
 * Each column of numbers has its own scale.
 * @param {Bars} bars
 */
export function sqlBars({ labels, measures }) {
  const panels = measures.map(({ name, values }, index) => {
    const shown = values.slice(0, MAX_BARS);
    const least = Math.min(0, ...shown.map(Number));
    const span = Math.max(0, ...shown.map(Number)) - least || 1;
    const percent = (/** @type {number} */ value) => `${(100 * value) / span}%`;
    const bar = (/** @type {number | null} */ value, /** @type {number} */ row) => html`
      <dt title=${labels[row]}>${userText(labels[row] ?? "")}</dt>
      <dd>${value !== null && html`<div class="bar" style=${{ marginLeft: percent(Math.min(value, 0) - least), width: percent(Math.abs(value)) }} />`}</dd>
      <dd class="numeric muted">${value === null ? "NULL" : valueFormat.format(value)}</dd>`;
    return html`<div style=${{ "--bar": `var(--${COLOURS[index]})` }}><h3>${userText(name)}</h3><dl>${shown.map(bar)}</dl></div>`;
  });
  return html`
    <div class="card-body sql-bars">${panels}</div>
    ${labels.length > MAX_BARS && html`<div class="card-footer">The chart has the first ${MAX_BARS} of ${count(labels.length)} rows.</div>`}`;
}
