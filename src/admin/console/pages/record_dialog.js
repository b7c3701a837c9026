// One record in full, in a dialog.

/** @import { Field, KafkaRecord } from "./types.js" */
import { queryString } from "./api.js";
import { UNKNOWN, bytes, plural, timestamp, visible } from "./format.js";
import { ChangeButton } from "./forms.js";
import { indentedJson, withoutEscapes } from "./json_text.js";
import { useResource } from "./poll.js";
import { h, html, useLayoutEffect, useMemo, useRef, useState } from "./preact.js";
import { FORMAT_NAMES, GUESS_NOTE } from "./record_formats.js";
import { ResendDialog } from "./record_forms.js";
import { errorMessage, loaded, notice, tag, userText } from "./widgets.js";

// Browsers take seconds to lay out megabytes of text, so a long field is shown in growing parts.
const FIRST_LENGTH = 16_384;
const GROWTH = 4;
const REASON_LENGTH = 600;

/**
 * The error for which a dead letter was set aside, shortened.
 * @param {KafkaRecord} record
 */
export function deadLetterReason({ dead_letter }) {
  const reason = dead_letter?.reason;
  return reason ? reason.slice(0, REASON_LENGTH) + (reason.length > REASON_LENGTH ? "…" : "") : null;
}

/** @param {{ field: Field }} props */
function FieldText({ field }) {
  const [length, setLength] = useState(FIRST_LENGTH);
  const content = useMemo(() => {
    const text = field.text.slice(0, length);
    if (field.format === "text" || field.format === "hex") return visible(text);
    // In JSON a carriage return can only be white space.
    return indentedJson(visible(withoutEscapes(text).replaceAll("\r", "")));
  }, [field, length]);
  const hasMore = field.text.length > length;
  return html`
    ${field.error && errorMessage(field.error)}
    <pre>${content}</pre>
    ${(hasMore || field.truncated) && html`
      <div class="actions">
        <span class="muted">Only the beginning of ${bytes(field.size_bytes)} is shown.</span>
        ${hasMore && html`<button type="button" onClick=${() => setLength(length * GROWTH)}>Show more</button>`}
      </div>`}`;
}

/** @param {Field} field */
function fieldContent(field) {
  const whole = h(FieldText, { field });
  if (!field.row) return whole;
  return html`
    ${h(FieldText, { field: { ...field, ...field.row } })}
    <details><summary>As it is stored</summary>${whole}</details>`;
}

/**
 * @param {string} title
 * @param {Field | null} field
 * @param {string} downloadUrl
 */
function fieldSection(title, field, downloadUrl) {
  return html`
    <section class="field" aria-label=${title}>
      <div class="actions">
        <h3>${title}</h3>
        ${field && html`
          ${tag(FORMAT_NAMES[field.format])}
          ${field.schema_id != null && tag(`Schema ${field.schema_id}`)}
          <span class="muted">${bytes(field.size_bytes)}</span>
          <a class="download" href=${downloadUrl} download="" aria-label="Download the ${title.toLowerCase()}">Download</a>`}
      </div>
      ${field?.guessed && html`<p class="muted">${GUESS_NOTE}</p>`}
      ${field ? fieldContent(field) : html`<span class="muted">null</span>`}
    </section>`;
}

/** @param {KafkaRecord} record */
function headerSection({ headers, omitted_headers }) {
  if (headers.length + omitted_headers === 0) return null;
  return html`
    <section class="field" aria-label="Headers">
      <h3>Headers</h3>
      <dl class="headers">
        ${headers.map(({ name, value }) => html`
          <dt><code>${userText(name)}</code> ${value?.format === "hex" && tag("Hex")}</dt>
          <dd>${value ? h(FieldText, { field: value }) : html`<span class="muted">null</span>`}</dd>`)}
      </dl>
      ${omitted_headers > 0 && html`<span class="muted">${plural(omitted_headers, "more header")} not shown</span>`}
    </section>`;
}

/** @param {{ topic: string, listed: KafkaRecord, formats?: { key_format: string, value_format: string }, isDeadLetter?: boolean, close: () => void }} props */
export function RecordDialog({ topic, listed, formats, isDeadLetter, close }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const address = { topic, partition: listed.partition, offset: listed.offset };
  const resource = useResource("record", { ...address, key_format: formats?.key_format, value_format: formats?.value_format }, { once: true });
  const rawUrl = (/** @type {string} */ part) => `api/record/raw${queryString({ ...address, part })}`;
  const whole = resource.data;
  const resend = whole && h(ChangeButton, { label: "Send again", dialog: (done) => h(ResendDialog, { topic, record: whole, isDeadLetter, close: done }) });
  // Only the backdrop has the dialog itself as its target.
  const onPointerDown = (/** @type {Event} */ event) => event.target === dialog.current && dialog.current?.close();
  return html`
    <dialog ref=${dialog} class="drawer" aria-labelledby="record-title" onclose=${close} onPointerDown=${onPointerDown}>
      <div class="stack">
        <div class="page-header">
          <div>
            <h2 id="record-title">Partition ${listed.partition}, offset ${listed.offset}</h2>
            <p class="muted">${timestamp(listed.timestamp_ms)} · timestamp ${listed.timestamp_ms ?? UNKNOWN}</p>
          </div>
          <div class="actions">
            ${resend}
            <button key="close" type="button" onClick=${() => dialog.current?.close()}>Close</button>
          </div>
        </div>
        ${loaded(resource, (record) => [
          notice("bad", "Dead letter", [deadLetterReason(record)].filter(Boolean)),
          fieldSection("Key", record.key, rawUrl("key")),
          fieldSection("Value", record.value, rawUrl("value")),
          headerSection(record),
        ])}
      </div>
    </dialog>`;
}
