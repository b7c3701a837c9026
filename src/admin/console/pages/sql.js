// The SQL page: an editor, the topics with their columns, and the result. The address holds the query.

/** @import { PageProps } from "./router.js" */
/** @import { ViewOutcome } from "./sql_views.js" */
import { TIME_ZONE, count, matches, visible } from "./format.js";
import { ChangeButton } from "./forms.js";
import { useResource, useStatus } from "./poll.js";
import { h, html, useLayoutEffect, useRef, useState } from "./preact.js";
import { useConnectDenial } from "./rights.js";
import { href, setParameters } from "./router.js";
import { cellText } from "./sql_cells.js";
import { historyCard, useDraft, useHistory } from "./sql_history.js";
import { useQuery } from "./sql_query.js";
import { ResultView } from "./sql_result.js";
import { highlighted, indentedType, isChange, isSelect, quoted } from "./sql_text.js";
import { CreateViewDialog, ViewChangeDialog, queryError } from "./sql_views.js";
import { card, checkbox, control, errorMessage, loaded, notice, pageHeader, searchBox, userText } from "./widgets.js";

const MAX_TOPICS = 100;
const EXAMPLE = "SELECT date_trunc('minute', _timestamp) AS minute, count(*) FROM orders GROUP BY ALL ORDER BY 1";

/**
 * The SQL page with a first query of the topic, and with its columns.
 * @param {string} topic
 */
export function topicQueryHref(topic) {
  return href("sql", { query: `SELECT *\nFROM ${quoted(topic)}`, q: topic });
}

/** @typedef {{ insert: (text: string) => void, start: (query: string) => void }} Editing */

/** @param {{ name: string, open: boolean } & Editing} props */
function TopicColumns({ name, open, insert, start }) {
  const { running, result, error, run } = useQuery();
  const details = useRef(/** @type {HTMLDetailsElement | null} */ (null));
  useLayoutEffect(() => void (open && details.current?.setAttribute("open", "")), [open]);
  const onToggle = (/** @type {Event} */ event) => control(event).hasAttribute("open") && run({ query: `DESCRIBE ${quoted(name)}` });
  const column = (/** @type {string[]} */ [title = "", type = ""]) => html`
    <li>
      <button type="button" class="link" onClick=${() => insert(quoted(cellText(title)))}>${userText(cellText(title))}</button>
      <span class="muted ${type.includes("STRUCT(") ? "nested" : ""}">${visible(indentedType(cellText(type).replaceAll("TIMESTAMP WITH TIME ZONE", "TIMESTAMPTZ")))}</span>
    </li>`;
  return html`
    <details ref=${details} onToggle=${onToggle}>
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
      <div>${names.slice(0, MAX_TOPICS).map((name) => h(TopicColumns, { key: name, name, open: name === search, insert, start }))}</div>
      ${names.length === 0 && html`<p class="muted">No topics.</p>`}
      ${names.length > MAX_TOPICS && html`<p class="muted">The search finds the other ${count(names.length - MAX_TOPICS)}.</p>`}`;
  }, false);
  return card("Topics", html`<div class="card-body stack sql-topics">${searchBox("Search topics", parameters)}${list}</div>`);
}

/**
 * A list for one of the page's parameters.
 * @param {string} label
 * @param {string} value
 * @param {[value: string, text: string][]} choices
 * @param {(value: string) => void} choose
 */
function choice(label, value, choices, choose) {
  return html`
    <label class="checkbox">${label}
      <select aria-label=${label} value=${value} onChange=${(/** @type {Event} */ event) => choose(control(event).value)}>
        ${choices.map(([one, text]) => html`<option value=${one}>${visible(text)}</option>`)}
      </select>
    </label>`;
}

/**
 * @param {ViewOutcome} outcome
 * @param {Editing["start"]} start
 */
function outcomeNotice({ name, message, exists }, start) {
  return html`
    <p class="notice good actions" role="status">
      <span>${visible(message)}</span>
      ${exists && html`
        <button type="button" class="link" onClick=${() => start(`FROM ${quoted(name)}`)}>Query it</button>
        <a href=${href("pipeline", { q: name })}>Show it in the pipeline</a>`}
    </p>`;
}

/** @param {PageProps} props */
export function SqlPage({ parameters }) {
  const { running = false, live = false, result, interruption, change, seconds, error, run, cancel, clear } = useQuery();
  const [outcome, setOutcome] = useState(/** @type {ViewOutcome | null} */ (null));
  const { connect: workers, cluster } = useStatus();
  const denial = useConnectDenial();
  const editor = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  const linked = parameters.get("query") ?? "";
  const { text, edit, moveTo } = useDraft(linked);
  const history = useHistory();
  const zone = parameters.get("zone") ?? TIME_ZONE;
  const connect = parameters.get("connect_id") ?? "0";
  const isLive = parameters.has("live");
  const asked = {
    query: linked,
    time_zone: zone,
    sample_all: parameters.has("sample_all"),
    skip_bad_records: parameters.has("skip_bad_records"),
    connect: Number(connect),
  };

  // The result belongs to the address. One with a time zone is that of a query that has run, so it runs again.
  const answered = useRef("");
  const ask = (/** @type {typeof asked} */ request, /** @type {boolean} */ follows) => {
    answered.current = JSON.stringify(request);
    run(request, follows && isSelect(request.query));
  };
  useLayoutEffect(() => {
    const question = JSON.stringify(asked);
    if (question === answered.current && (!isLive || running || !isSelect(linked))) return void (live && !isLive && cancel());
    setOutcome(null);
    if (linked.trim() !== "" && parameters.has("zone") && !isChange(linked)) return ask(asked, isLive);
    answered.current = question;
    clear();
  }, [JSON.stringify(asked), isLive]);
  // The switch goes off when a live query fails, or ends with its page.
  useLayoutEffect(() => void (isLive && !running && (error || result?.live) && isSelect(linked) && setParameters({ live: "" })), [running, error]);

  const start = (/** @type {string} */ query, follows = isLive, shown = query) => {
    if (shown !== text) history.add(text);
    if (shown === query) history.add(query);
    moveTo(query, shown);
    setOutcome(null);
    ask({ ...asked, query }, follows);
    setParameters({ query, zone, live: follows ? "1" : "" }, query !== linked);
  };
  // A look at a topic leaves the user's own text in the editor.
  const peek = (/** @type {string} */ query) => start(query, false, text.trim() === "" || /^SELECT \* FROM tail\([^)]*\)$/.test(text) ? query : text);
  const replace = (/** @type {string} */ query) => {
    if (!history.queries.includes(text)) history.add(text);
    edit(query);
    editor.current?.focus();
  };
  const stop = () => {
    cancel();
    if (live) setParameters({ live: "" });
  };
  const setLive = (/** @type {boolean} */ follows) =>
    follows && text.trim() !== "" && isSelect(text) ? start(text, true) : setParameters({ live: follows ? "1" : "" });
  const insert = (/** @type {string} */ name) => {
    editor.current?.setRangeText(name, editor.current.selectionStart, editor.current.selectionEnd, "end");
    editor.current?.focus();
    edit(editor.current?.value ?? "");
  };
  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    start(editor.current?.value ?? "");
  };
  const onKeyDown = (/** @type {KeyboardEvent} */ event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && onSubmit(event);

  const zones = [...new Set([TIME_ZONE, "UTC", zone])];
  const settings = [
    workers.length > 1 && choice("Views run on", connect, workers.map(({ id, url }) => [String(id), url]), (id) => setParameters({ connect_id: id })),
    choice("Time zone", zone, zones.map((one) => [one, one]), (chosen) => setParameters({ zone: chosen })),
  ];
  const createView = h(ChangeButton, {
    label: "Create view",
    denial: workers.length === 0 ? "Views need Connect: start the console with --connect."
      : (denial ?? (text.trim() !== "" && isSelect(text) ? null : "Write a query first.")),
    dialog: (close) => h(CreateViewDialog, { request: { ...asked, query: text }, close, done: setOutcome }),
  });
  const staleness = [
    interruption ?? (live && cluster.state === "unreachable" && "The cluster is unreachable."),
    result?.live?.stale && `The result may be out of date, because ${result.live.stale}.`,
  ].filter(Boolean);
  const otherQuery = (result || error) && text !== linked && html`
    <p class="muted">${error ? "The error" : "The result"} is that of <code>${visible(linked.slice(0, 200))}${linked.length > 200 && "…"}</code></p>`;
  return html`
    ${pageHeader({ title: "SQL", actions: settings })}
    <div class="sql-page">
      <div class="stack">
        <div class="card card-body stack">
          <form id="sql-form" class="sql-editor" onSubmit=${onSubmit}>
            <pre aria-hidden="true">${highlighted(text)}${"\n"}</pre>
            <textarea ref=${editor} aria-label="Query" required spellcheck=${false} autocapitalize="off" placeholder=${EXAMPLE} value=${text}
                      onInput=${(/** @type {Event} */ event) => edit(control(event).value)} onKeyDown=${onKeyDown} />
          </form>
          <div class="actions">
            <button type="submit" form="sql-form" class="primary" title="Ctrl+Enter">Run</button>
            <button type="button" disabled=${!running} onClick=${stop}>${live ? "Stop" : "Cancel"}</button>
            <label class="checkbox" title="Keep the result up to date while this page is open">
              <input type="checkbox" role="switch" checked=${isLive}
                     onChange=${(/** @type {Event} */ event) => setLive(control(event).checked)} />Live
            </label>
            ${checkbox("Sample all records", parameters, "sample_all")}
            ${checkbox("Skip bad records", parameters, "skip_bad_records")}
            <div class="sql-create">${createView}</div>
          </div>
        </div>
        ${outcome && outcomeNotice(outcome, (query) => start(query))}
        ${running && !result && html`<p class="placeholder loading" role="status">Running…</p>`}
        ${notice("warning", "Not up to date", staleness)}
        ${otherQuery}
        ${error && queryError(error)}
        ${result && h(ResultView, { key: "result", result, seconds, live, stale: staleness.length > 0, query: linked, zone })}
        ${change && h(ViewChangeDialog, { change, request: asked, close: clear, done: setOutcome })}
      </div>
      <div class="stack">${h(TopicList, { parameters, insert, start: peek })}${historyCard(history, replace)}</div>
    </div>`;
}
