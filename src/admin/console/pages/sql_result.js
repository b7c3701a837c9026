// A query's result: its table, its chart and its files.

/** @import { SqlResult } from "./types.js" */
import { count, plural, visible } from "./format.js";
import { withoutEscapes } from "./json_text.js";
import { h, html, useMemo } from "./preact.js";
import { csvCell, saveFile } from "./record_export.js";
import { findBars, sqlBars } from "./sql_bars.js";
import { cellText, isNumber } from "./sql_cells.js";
import { SqlChart, findSeries } from "./sql_chart.js";
import { table } from "./table.js";
import { badge, card, notice } from "./widgets.js";

const PREVIEW_LENGTH = 120;

/** @param {string} cell */
function cellView(cell) {
  if (cell === "null") return html`<span class="muted">NULL</span>`;
  const plain = cellText(cell);
  const text = visible(/^[[{]/.test(plain) ? withoutEscapes(plain) : plain);
  if (text.length <= PREVIEW_LENGTH) return html`<bdi>${text}</bdi>`;
  return html`<details><summary><bdi>${text.slice(0, PREVIEW_LENGTH)}…</bdi></summary><pre>${text}</pre></details>`;
}

/** @param {SqlResult} result */
function csvLines({ columns, rows }) {
  const field = (/** @type {string} */ cell) => (cell === "null" ? "" : isNumber(cell) ? cell : csvCell(cellText(cell)));
  return ["\ufeff", ...[columns.map(csvCell), ...rows.map((row) => row.map(field))].map((line) => `${line.join(",")}\r\n`)];
}

/** @param {SqlResult} result */
function jsonLines({ columns, rows }) {
  return rows.map((row) => `{${row.map((cell, index) => `${JSON.stringify(columns[index])}:${cell}`).join(",")}}\n`);
}

/** @param {SqlResult} result */
function truncationNote({ rows, live }) {
  if (!live) return `The page and its exports have only the first ${plural(rows.length, "row")}. The command "moldau sql" has no limit.`;
  return `The page and its exports have only the ${live.has_keys ? "first" : "newest"} ${count(rows.length)} of ${plural(live.total, "row")}.`;
}

/** @param {{ result: SqlResult, seconds?: number, live: boolean, stale: boolean, query: string, zone: string }} props `live`: its query still runs. */
export function ResultView({ result, seconds, live, stale, query, zone }) {
  return useMemo(() => {
    const { rows, truncated, warnings } = result;
    const columns = result.columns.map((name, index) => {
      const numeric = rows.some((row) => isNumber(row[index] ?? ""));
      const cellOf = (/** @type {number} */ row) => rows[row]?.[index] ?? "null";
      const sort = (/** @type {number} */ row) => (cellOf(row) === "null" ? null : numeric ? Number(cellOf(row)) : cellText(cellOf(row)));
      // A live result doesn't follow every ORDER BY.
      return { title: visible(name), numeric, cell: (/** @type {number} */ row) => cellView(cellOf(row)), sort: result.live && sort };
    });
    const series = findSeries(result);
    const bars = series.length === 0 && findBars(result);
    const actions = html`
      <div class="actions">
        ${result.live && (!live ? badge("neutral", "Stopped") : stale ? badge("warning", "Stale") : badge("good", "Live"))}
        <span class="muted" role=${live ? null : "status"}>${plural(rows.length, "row")}${seconds !== undefined && ` in ${seconds.toFixed(1)} s`}</span>
        <button type="button" onClick=${() => saveFile("result.csv", csvLines(result))}>Export CSV</button>
        <button type="button" onClick=${() => saveFile("result.jsonl", jsonLines(result))}>Export JSON</button>
      </div>`;
    const order = result.live && html`
      <div class="card-footer">
        ${result.live.has_keys
          ? "Live rows are sorted by the selected columns that ORDER BY names, and then by their key."
          : "The newest live rows come first, whatever the ORDER BY."}
      </div>`;
    const list = table({ label: "Rows", rows: [...rows.keys()], rowKey: (row) => row, columns, empty: "No rows." });
    return html`
      <div class="stack ${stale ? "sql-stale" : ""}">
        ${notice("warning", "Check this result", truncated ? [truncationNote(result), ...warnings] : warnings)}
        ${series.length > 0 && html`<div key="lines">${card("Chart", h(SqlChart, { series, query, zone }))}</div>`}
        ${bars && html`<div key="bars">${card("Chart", sqlBars(bars))}</div>`}
        <div key="rows">${card("Result", [list, order], actions)}</div>
      </div>`;
  }, [result, live, stale]);
}
