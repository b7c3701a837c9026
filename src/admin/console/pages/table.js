// A sortable table that renders one page of rows, so that thousands of rows stay quick.

/** @import { Content } from "./preact.js" */
import { count } from "./format.js";
import { h, html, useLayoutEffect, useMemo, useState } from "./preact.js";
import { placeholder } from "./widgets.js";

const PAGE_SIZE = 50;
const collator = new Intl.Collator("en", { numeric: true });

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => Content} cell
 * @property {(row: Row) => string | number | null} [sort] Makes the column sortable by this value.
 * @property {boolean} [numeric] Aligned to the right, and sorted in descending order first.
 */

/**
 * A shorthand for a sortable column of numbers.
 * @template Row
 * @typedef {{ title: string, number: (row: Row) => number | null, format?: (value: number | null) => string }} NumberColumn
 */

/**
 * @template Row
 * @typedef {object} TableProps
 * @property {string} label
 * @property {Row[]} rows
 * @property {(row: Row) => string | number} rowKey
 * @property {(Column<Row> | NumberColumn<Row>)[]} columns
 * @property {string} empty The text for a table without rows.
 * @property {string} [filter] A change of this value goes back to the first page.
 */

/**
 * @template Row
 * @param {Column<Row> | NumberColumn<Row>} column
 * @returns {Column<Row>}
 */
function expanded(column) {
  if ("cell" in column) return column;
  const { title, number, format = count } = column;
  return { title, numeric: true, sort: number, cell: (row) => format(number(row)) };
}

/**
 * Unknown values come last in both directions.
 * @template Row
 * @param {Row[]} rows
 * @param {Column<Row>["sort"]} valueOf
 * @param {boolean} descending
 */
function sorted(rows, valueOf, descending) {
  if (!valueOf) return rows;
  return rows.toSorted((leftRow, rightRow) => {
    const [left, right] = [valueOf(leftRow), valueOf(rightRow)];
    if (left === null || right === null) return Number(left === null) - Number(right === null);
    const order = typeof left === "number" ? left - Number(right) : collator.compare(left, String(right));
    return descending ? -order : order;
  });
}

/**
 * @param {string} label
 * @param {number} page
 * @param {number} rowCount
 * @param {(page: number) => void} setPage
 */
function pager(label, page, rowCount, setPage) {
  const end = Math.min((page + 1) * PAGE_SIZE, rowCount);
  return html`
    <nav class="card-footer" aria-label="Pages of ${label}">
      <span>${count(page * PAGE_SIZE + 1)}–${count(end)} of ${count(rowCount)}</span>
      <div class="actions">
        <button type="button" disabled=${page === 0} onClick=${() => setPage(page - 1)}>Previous</button>
        <button type="button" disabled=${end === rowCount} onClick=${() => setPage(page + 1)}>Next</button>
      </div>
    </nav>`;
}

/**
 * @template Row
 * @param {TableProps<Row>} props
 */
function Table({ label, rows, rowKey, columns: declared, empty, filter }) {
  const columns = declared.map(expanded);
  const [order, setOrder] = useState({ title: "", descending: false });
  const [wantedPage, setPage] = useState(0);
  useLayoutEffect(() => setPage(0), [filter, order]);
  const valueOf = columns.find((column) => column.title === order.title)?.sort;
  const ordered = useMemo(() => sorted(rows, valueOf, order.descending), [rows, order]);
  if (rows.length === 0) return placeholder(empty);
  const page = Math.min(wantedPage, Math.ceil(rows.length / PAGE_SIZE) - 1);

  /** @param {Column<Row>} column */
  const heading = ({ title, sort, numeric = false }) => {
    const active = title === order.title;
    const onClick = () => setOrder({ title, descending: active ? !order.descending : numeric });
    return html`
      <th scope="col" class=${numeric ? "numeric" : ""} aria-sort=${active ? (order.descending ? "descending" : "ascending") : null}>
        ${sort ? html`<button type="button" onClick=${onClick}>${title}</button>` : title}
      </th>`;
  };
  /** @param {Row} row */
  const line = (row) => html`
    <tr key=${rowKey(row)}>${columns.map(({ cell, numeric }) => html`<td class=${numeric ? "numeric" : ""}>${cell(row)}</td>`)}</tr>`;

  return html`
    <div class="scroll">
      <table aria-label=${label}>
        <thead><tr>${columns.map(heading)}</tr></thead>
        <tbody>${ordered.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE).map(line)}</tbody>
      </table>
    </div>
    ${rows.length > PAGE_SIZE && pager(label, page, rows.length, setPage)}`;
}

/**
 * @template Row
 * @param {TableProps<Row>} props
 */
export function table(props) {
  return h(/** @type {typeof Table<Row>} */ (Table), { ...props, key: props.label });
}
