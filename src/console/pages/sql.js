// The SQL page: an editor, the topics with their columns, and the result. The address holds the query.

/** @import { PageProps } from "./router.js" */
/** @import { SqlResult } from "./types.js" */
import { asApiError, post } from "./api.js";
import { count, matches, visible } from "./format.js";
import { useResource } from "./poll.js";
import { h, html, useLayoutEffect, useRef, useState } from "./preact.js";
import { setParameters } from "./router.js";
import { ResultView, cellText } from "./sql_result.js";
import { card, checkbox, control, errorMessage, loaded, pageHeader, searchBox, userText } from "./widgets.js";

// Longer than the console's highest --query-timeout-ms.
const QUERY_TIMEOUT_MS = 3_700_000;
const CANCEL_RETRY_MS = 200;
const MAX_TOPICS = 100;
const EXAMPLE = "SELECT date_trunc('minute', _timestamp) AS minute, count(*) FROM orders GROUP BY ALL ORDER BY 1";

/** @typedef {{ running?: boolean, result?: SqlResult, seconds?: number, error?: string }} QueryState */

/** Runs one query at a time, and cancels it when the component goes. */
function useQuery() {
  const [state, setState] = useState(/** @type {QueryState} */ ({}));
  const current = useRef("");
  const run = async (/** @type {object} */ request) => {
    if (current.current) return;
    const id = (current.current = crypto.getRandomValues(new Uint32Array(4)).join("-"));
    const began = performance.now();
    setState({ running: true });
    try {
      const result = await post("sql", { ...request, id }, { timeoutMs: QUERY_TIMEOUT_MS });
      setState({ result, seconds: (performance.now() - began) / 1000 });
    } catch (error) {
      setState({ error: asApiError(error).message });
    }
    current.current = "";
  };
  const cancel = async () => {
    // This request can overtake the query's own.
    for (const id = current.current; id && id === current.current; ) {
      if ((await post("sql/cancel", { id }).catch(() => null))?.found) return;
      await new Promise((resolve) => setTimeout(resolve, CANCEL_RETRY_MS));
    }
  };
  useLayoutEffect(() => () => void cancel(), []);
  return { ...state, run, cancel };
}

/** @param {string} name */
function quoted(name) {
  return `"${name.replaceAll('"', '""')}"`;
}

/** @typedef {{ insert: (text: string) => void, start: (query: string) => void }} Editing */

/** @param {{ name: string } & Editing} props */
function TopicColumns({ name, insert, start }) {
  const { running, result, error, run } = useQuery();
  const onToggle = (/** @type {Event} */ event) => control(event).hasAttribute("open") && run({ query: `DESCRIBE ${quoted(name)}` });
  const column = (/** @type {string[]} */ [title = "", type = ""]) => html`
    <li>
      <button type="button" class="link" onClick=${() => insert(quoted(cellText(title)))}>${userText(cellText(title))}</button>
      <span class="muted" title=${cellText(type)}>${visible(cellText(type))}</span>
    </li>`;
  return html`
    <details onToggle=${onToggle}>
      <summary>${name}</summary>
      ${running && html`<p class="muted">Loading…</p>`}
      ${error && errorMessage(error)}
      ${result && html`
        <ul aria-label="Columns of ${name}">${result.rows.map(column)}</ul>
        <button type="button" onClick=${() => start(`SELECT * FROM tail('${name}', 10)`)}>Show the last records</button>`}
    </details>`;
}

/** @param {PageProps & Editing} props */
function TopicList({ parameters, insert, start }) {
  const list = loaded(useResource("topics"), ({ topics }) => {
    const search = parameters.get("q") ?? "";
    const names = topics.map(({ name }) => name).filter((name) => (search ? matches(name, search) : !name.startsWith("_")));
    return html`
      <div>${names.slice(0, MAX_TOPICS).map((name) => h(TopicColumns, { key: name, name, insert, start }))}</div>
      ${names.length === 0 && html`<p class="muted">No topics.</p>`}
      ${names.length > MAX_TOPICS && html`<p class="muted">The search finds the other ${count(names.length - MAX_TOPICS)}.</p>`}`;
  }, false);
  return card("Topics", html`<div class="card-body stack sql-topics">${searchBox("Search topics", parameters)}${list}</div>`);
}

/** @param {PageProps} props */
export function SqlPage({ parameters }) {
  const { running, result, seconds = 0, error, run, cancel } = useQuery();
  const editor = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  const linked = parameters.get("query") ?? "";
  const show = (/** @type {string} */ query) => void (editor.current && (editor.current.value = query));
  useLayoutEffect(() => show(linked), [linked]);

  const start = (/** @type {string} */ query) => {
    show(query);
    setParameters({ query });
    run({ query, sample_all: parameters.has("sample_all"), skip_bad_records: parameters.has("skip_bad_records") });
  };
  const insert = (/** @type {string} */ text) => {
    editor.current?.setRangeText(text, editor.current.selectionStart, editor.current.selectionEnd, "end");
    editor.current?.focus();
  };
  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    start(editor.current?.value ?? "");
  };
  const onKeyDown = (/** @type {KeyboardEvent} */ event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && onSubmit(event);

  return html`
    ${pageHeader({ title: "SQL" })}
    <div class="sql-page">
      <div class="stack">
        <form class="card card-body stack" onSubmit=${onSubmit}>
          <textarea ref=${editor} aria-label="Query" rows="5" required spellcheck=${false} placeholder=${EXAMPLE} onKeyDown=${onKeyDown} />
          <div class="actions">
            <button type="submit" class="primary" title="Ctrl+Enter" aria-disabled=${Boolean(running)}>Run</button>
            <button type="button" disabled=${!running} onClick=${cancel}>Cancel</button>
            ${checkbox("Sample all records", parameters, "sample_all")}
            ${checkbox("Skip bad records", parameters, "skip_bad_records")}
          </div>
        </form>
        ${running && html`<p class="placeholder loading" role="status">Running…</p>`}
        ${error && html`<pre class="notice bad" role="alert">${error.split("\n").map(visible).join("\n")}</pre>`}
        ${result && h(ResultView, { result, seconds })}
      </div>
      ${h(TopicList, { parameters, insert, start })}
    </div>`;
}
