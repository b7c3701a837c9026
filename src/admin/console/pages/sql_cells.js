// The cells of a query's result. Each is JSON as text, so numbers keep every digit.

/** @import { SqlResult } from "./types.js" */

const ID_NAME = /(^|[_ .])(id|ID|key|code|status|partition|offset)$|[a-z]I[dD]$/;

/**
 * @param {string} cell
 * @returns {string}
 */
export function cellText(cell) {
  return cell.startsWith('"') ? JSON.parse(cell) : cell;
}

/** @param {string} cell */
export function isNumber(cell) {
  return /^-?\d/.test(cell);
}

/**
 * For each column, whether it has numbers that a chart can draw. An id names a line or a bar instead.
 * @param {Pick<SqlResult, "columns" | "rows">} result
 */
export function findMeasures({ columns, rows }) {
  return columns.map((name, index) => !ID_NAME.test(name) && rows.some((row) => isNumber(row[index] ?? "")) &&
    rows.every((row) => row[index] === "null" || isNumber(row[index] ?? "")));
}
