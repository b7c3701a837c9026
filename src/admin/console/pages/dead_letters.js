// A connector's newest dead letters, each with the error from its headers.

/** @import { KafkaRecord } from "./types.js" */
import { asApiError, post } from "./api.js";
import { UNKNOWN, plural, timestamp, visible } from "./format.js";
import { h, html, useEffect, useRef, useState } from "./preact.js";
import { RecordDialog, deadLetterReason } from "./record_dialog.js";
import { openButton, preview } from "./records.js";
import { href } from "./router.js";
import { table } from "./table.js";
import { card, errorMessage, placeholder } from "./widgets.js";

const SHOWN = 5;

/** @param {KafkaRecord} record */
function reason(record) {
  const message = deadLetterReason(record);
  return message ? html`<div class="problem">${visible(message)}</div>` : UNKNOWN;
}

/** @param {{ topic: string, records: number | null }} props */
export function DeadLetters({ topic, records: total }) {
  const [result, setResult] = useState({ records: /** @type {KafkaRecord[] | null} */ (null), total, error: "" });
  const [opened, open] = useState(/** @type {KafkaRecord | null} */ (null));

  // Loads again when the count has changed, one request at a time.
  const loading = useRef(false);
  const load = async () => {
    if (loading.current) return;
    loading.current = true;
    const outcome = await post("records", { topic, limit: SHOWN }).then(
      (page) => ({ records: page.records.toReversed(), error: "" }),
      (error) => ({ records: null, error: asApiError(error).message }),
    );
    loading.current = false;
    setResult({ ...outcome, total });
  };
  useEffect(() => {
    if (total !== result.total || (!result.records && !result.error)) load();
  }, [total, result]);

  const list = result.records && table({
    label: "Dead letters",
    rows: result.records,
    rowKey: (record) => `${record.partition}/${record.offset}`,
    empty: "There are no dead letters.",
    columns: [
      { title: "Time", cell: (record) => timestamp(record.timestamp_ms) },
      { title: "Offset", numeric: true, cell: (record) => openButton(record, open) },
      { title: "Error", cell: reason },
      { title: "Value", cell: (record) => html`<div class="wrap">${preview(record.value)}</div>` },
    ],
  });
  const failure = result.error && html`
    <div class="card-body stack">${errorMessage(result.error)}<div><button type="button" onClick=${load}>Try again</button></div></div>`;
  const link = html`<a href=${href("topic", { name: topic })}>${total === null ? "Records" : plural(total, "record")} in ${visible(topic)}</a>`;
  return [
    card("Dead letters", list || failure || placeholder("Loading…"), link),
    opened && h(RecordDialog, { topic, listed: opened, isDeadLetter: true, close: () => open(null) }),
  ];
}
