// The records tab of a topic: the search form, the list of records, and the tail.

/** @import { Field, KafkaRecord, RecordQuery } from "./types.js" */
import { TIME_ZONE, bytes, count, plural, timestamp, visible } from "./format.js";
import { withoutEscapes } from "./json_text.js";
import { useChanges } from "./poll.js";
import { h, html, useLayoutEffect, useMemo, useRef, useState } from "./preact.js";
import { RecordDialog } from "./record_dialog.js";
import { ExportDialog } from "./record_export.js";
import { offsetsBehind, useRecordFeed } from "./record_feed.js";
import { FORMAT_NAMES, GUESS_NOTE } from "./record_formats.js";
import { RecordSearch, recordQuery } from "./record_search.js";
import { setParameters } from "./router.js";
import { badge, errorMessage, notice, placeholder } from "./widgets.js";

const PREVIEW_LENGTH = 240;

/** @param {Field | null} field */
export function preview(field) {
  if (!field || (field.size_bytes === 0 && !field.row)) return html`<span class="muted">${field ? "empty" : "null"}</span>`;
  const { text: stored, truncated } = field.row ?? field;
  const text = field.row || field.format === "json" ? withoutEscapes(stored) : stored;
  const cut = truncated || text.length > PREVIEW_LENGTH;
  // Only text is shown as it is stored. The style sheet prints the label, so that it isn't copied with the text.
  const isText = !field.row && (field.format === "text" || field.format === "json");
  const label = `${field.row && field.schema_id == null ? "Row" : FORMAT_NAMES[field.format]}${field.guessed ? "?" : ""}`;
  return [
    field.error && badge("bad", "Not decoded"),
    !isText && !field.error && html`<span class="tag" data-format=${label} title=${field.guessed ? GUESS_NOTE : null}></span>`,
    html`<code>${visible(text.slice(0, PREVIEW_LENGTH))}${cut && "…"}</code>`,
  ];
}

/**
 * @param {KafkaRecord} record
 * @param {(record: KafkaRecord) => void} open
 */
export function openButton(record, open) {
  return html`
    <button type="button" class="link" aria-label="Open offset ${record.offset} of partition ${record.partition}"
            onClick=${() => open(record)}>${record.offset}</button>`;
}

/** @param {{ record: KafkaRecord, open: (record: KafkaRecord) => void }} props */
function RecordRow({ record, open }) {
  // A click that ends a text selection doesn't open the record.
  const onClick = () => getSelection()?.type !== "Range" && open(record);
  return useMemo(
    () => html`
      <tr onClick=${onClick}>
        <td class="time">${timestamp(record.timestamp_ms)}</td>
        <td class="numeric partition">${record.partition}</td>
        <td class="numeric offset">${openButton(record, open)}</td>
        <td class="key">${preview(record.key)}</td>
        <td class="value">${preview(record.value)}</td>
        <td class="numeric size">${record.value && bytes(record.value.size_bytes)}</td>
      </tr>`,
    [record],
  );
}

/**
 * @param {KafkaRecord[]} records
 * @param {(record: KafkaRecord) => void} open
 */
function recordTable(records, open) {
  return html`
    <table class="records" aria-label="Records">
      <thead>
        <tr>
          <th scope="col" class="time">Time (${TIME_ZONE})</th>
          <th scope="col" class="numeric partition">Partition</th>
          <th scope="col" class="numeric offset">Offset</th>
          <th scope="col" class="key">Key</th>
          <th scope="col">Value</th>
          <th scope="col" class="numeric size">Size</th>
        </tr>
      </thead>
      <tbody>${records.map((record) => h(RecordRow, { record, open, key: `${record.partition}/${record.offset}` }))}</tbody>
    </table>`;
}

/** @param {{ query: RecordQuery, tail: boolean, restart: () => void, open: (record: KafkaRecord) => void, onExport: () => void }} props */
function RecordList({ query, tail, restart, open, onExport }) {
  const { records, last, scanned, loading, error, hasOlder, load } = useRecordFeed(query, tail);
  const newestFirst = query.from === "latest";
  const toggleTail = () => setParameters(tail ? { tail: "" } : { tail: "1", from: "", time_ms: "", offset: "" });
  const behind = tail && last && last.stopped !== "end" ? offsetsBehind(last) : 0n;
  const stoppedEarly = !tail && (last?.stopped === "scan_limit" || last?.stopped === "time_limit");

  const summary = [
    `${plural(records.length, "record")}, ${newestFirst ? "newest" : "oldest"} first.`,
    (query.filter || query.where) && `Searched ${count(scanned)}.`,
    stoppedEarly && "The search stopped at its limit; load more to continue.",
  ];
  // aria-disabled keeps the keyboard focus on the button, which `disabled` would lose.
  const loadButton = (/** @type {"older" | "newer"} */ direction) =>
    !tail && last && (direction === "newer" || hasOlder) &&
    html`<button type="button" aria-disabled=${loading} onClick=${() => loading || load(direction)}>Load ${direction}</button>`;
  const none = tail ? "Waiting for records…" : stoppedEarly ? "No match so far." : query.filter || query.where ? "No record matches." : "No records.";

  return html`
    ${error && errorMessage(tail ? `${error.message} Retrying.` : error.message)}
    ${notice("warning", "Some data is missing", last?.warnings ?? [])}
    <div key="list" class="card">
      <div class="card-header">
        <span class="muted" role=${tail ? null : "status"}>${last ? summary.filter(Boolean).join(" ") : !error && "Loading…"}</span>
        <div class="actions">
          ${behind > 0n && html`
            ${badge("warning", `${plural(behind, "record")} behind`)}
            <button type="button" onClick=${restart}>Skip to the end</button>`}
          ${error && !last && !tail && html`<button type="button" onClick=${restart}>Try again</button>`}
          ${loadButton(newestFirst ? "newer" : "older")}
          <button key="export" type="button" onClick=${onExport}>Export</button>
          <button key="tail" type="button" class="toggle" aria-pressed=${tail} onClick=${toggleTail}>Tail</button>
        </div>
      </div>
      ${records.length > 0 ? recordTable(newestFirst ? records.toReversed() : records, open) : last && placeholder(none)}
      <div key="more" class="card-footer centred">${loadButton(newestFirst ? "older" : "newer")}</div>
    </div>`;
}

/** @param {{ topic: string, parameters: URLSearchParams }} props */
export function Records({ topic, parameters }) {
  const query = recordQuery(topic, parameters);
  const queryKey = JSON.stringify(query);
  const [restarts, setRestarts] = useState(0);
  const restart = () => setRestarts((previous) => previous + 1);
  const changes = useChanges();
  // The dialogs outlive the list, which their own changes load again.
  const [opened, open] = useState(/** @type {KafkaRecord | null} */ (null));
  const [exporting, setExporting] = useState(false);
  useLayoutEffect(() => open(null), [queryKey]);

  // The form is reset when a link or the tail changes the search, but not by its own submission, which would lose the focus.
  const form = useRef({ queryKey, resets: 0 });
  if (form.current.queryKey !== queryKey) form.current = { queryKey, resets: form.current.resets + 1 };
  const onSearch = (/** @type {Record<string, string>} */ values) => {
    form.current.queryKey = JSON.stringify(recordQuery(topic, new URLSearchParams(values)));
    setParameters(values.from === "latest" ? values : { ...values, tail: "" });
    restart();
  };
  // An export has what the form says, even if that wasn't submitted yet.
  const element = useRef(/** @type {HTMLFormElement | null} */ (null));
  const onExport = () => {
    if (!element.current?.reportValidity()) return;
    element.current.requestSubmit();
    setExporting(true);
  };
  return [
    h(RecordSearch, { key: `search ${form.current.resets}`, query, form: element, onSearch }),
    h(RecordList, { key: `${restarts} ${changes} ${queryKey}`, query, tail: parameters.has("tail"), restart, open, onExport }),
    exporting && h(ExportDialog, { key: "export", query, close: () => setExporting(false) }),
    opened && h(RecordDialog, { key: "dialog", topic, listed: opened, formats: query, close: () => open(null) }),
  ];
}
