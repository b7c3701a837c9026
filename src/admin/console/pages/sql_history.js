// The SQL page's typed text and its earlier queries, which the browser keeps for each user.

import { visible } from "./format.js";
import { useStatus } from "./poll.js";
import { html, useLayoutEffect, useState } from "./preact.js";
import { store, stored } from "./storage.js";
import { card } from "./widgets.js";

const MAX_QUERIES = 30;

/**
 * The editor's text. Each address keeps what was typed at it, and the one without a query has the last typed text.
 * @param {string} linked The query in the address.
 */
export function useDraft(linked) {
  const user = useStatus().user ?? "";
  const load = () => stored("sessionStorage", ["draft", user, linked]) ?? linked;
  const [text, setText] = useState(load);
  useLayoutEffect(() => setText(load()), [linked]);
  /** @type {(query: string, typed: string) => void} */
  const keepFor = (query, typed) => store("sessionStorage", ["draft", user, query], typed === query ? null : typed);
  const edit = (/** @type {string} */ typed) => {
    setText(typed);
    for (const query of [linked, ""]) keepFor(query, typed);
  };
  /**
   * Call it before the address changes to `query`, at which the editor shows `shown`.
   * @type {(query: string, shown: string) => void}
   */
  const moveTo = (query, shown) => {
    if (linked !== "" && query === text) keepFor(linked, linked);
    keepFor(query, shown);
    setText(shown);
  };
  return { text, edit, moveTo };
}

export function useHistory() {
  const name = ["queries", useStatus().user ?? ""];
  const load = () => /** @type {string[]} */ (JSON.parse(stored("localStorage", name) ?? "[]"));
  const [queries, setQueries] = useState(load);
  const save = (/** @type {string[]} */ all) => {
    store("localStorage", name, JSON.stringify(all));
    setQueries(all);
  };
  // A view's properties may be a password.
  const add = (/** @type {string} */ query) =>
    query.trim() !== "" && !/\.override\./.test(query) && save([...new Set([query, ...load()])].slice(0, MAX_QUERIES));
  return { queries, add, clear: () => save([]) };
}

/**
 * @param {ReturnType<typeof useHistory>} history
 * @param {(query: string) => void} choose
 */
export function historyCard({ queries, clear }, choose) {
  const item = (/** @type {string} */ query) =>
    html`<li key=${query}><button type="button" class="link" title=${query} onClick=${() => choose(query)}><code>${visible(query)}</code></button></li>`;
  return queries.length > 0 && card("History", html`<ul class="card-body sql-history">${queries.map(item)}</ul>`,
    html`<button type="button" onClick=${clear}>Clear</button>`);
}
