// A query's result: its table, its chart and its files. Each cell is JSON as text, so numbers keep every digit.

/** @import { SqlResult } from "./types.js" */
import { plural, visible } from "./format.js";
import { h, html, useMemo } from "./preact.js";
import { csvCell, saveFile } from "./record_export.js";
import { SqlChart, findSeries, isNumber } from "./sql_chart.js";
import { table } from "./table.js";
import { card, notice } from "./widgets.js";

const PREVIEW_LENGTH = 120;

/**
 * @param {string} cell
 * @returns {string}
 */
export function cellText(cell) {
  return cell.startsWith('"') ? JSON.parse(cell) : cell;
}

/** @param {string} cell */
function cellView(cell) {
  if (cell === "null") return html`<span class="muted">NULL</span>`;
  const text = visible(cellText(cell));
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

/** @param {{ result: SqlResult, seconds: number }} props */
export function ResultView({ result, seconds }) {
  return useMemo(() => {
    const { rows, truncated, warnings } = result;
    const columns = result.columns.map((name, index) => ({
      title: visible(name),
      numeric: rows.some((row) => isNumber(row[index] ?? "")),
      cell: (/** @type {number} */ row) => cellView(rows[row]?.[index] ?? "null"),
    }));
    const cut = `The page and its exports have only the first ${plural(rows.length, "row")}. The command "moldau sql" has no limit.`;
    const series = findSeries(result);
    const actions = html`
      <div class="actions">
        <span class="muted" role="status">${plural(rows.length, "row")} in ${seconds.toFixed(1)} s</span>
        <button type="button" onClick=${() => saveFile("result.csv", csvLines(result))}>Export CSV</button>
        <button type="button" onClick=${() => saveFile("result.jsonl", jsonLines(result))}>Export JSON</button>
      </div>`;
    return [
      notice("warning", "Check this result", truncated ? [cut, ...warnings] : warnings),
      series.length > 0 && card("Chart", h(SqlChart, { series })),
      card("Result", table({ label: "Rows", rows: [...rows.keys()], rowKey: (row) => row, columns, empty: "No rows." }), actions),
    ];
  }, [result]);
}
