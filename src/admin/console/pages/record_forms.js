// The dialogs that produce a new record, and that send a stored one again, as it is or edited.

/** @import { Content } from "./preact.js" */
/** @import { Field, KafkaRecord } from "./types.js" */
import { post } from "./api.js";
import { ActionDialog, choiceField, fieldRow, lossNotice, namedValues, numberField, textArea, textField, useFields } from "./forms.js";
import { indentedJsonText } from "./json_text.js";
import { useResource, useStatus } from "./poll.js";
import { h, html, useLayoutEffect, useRef, useState } from "./preact.js";
import { NUMBER_FORMATS, rememberedFormat } from "./record_formats.js";
import { control, notice } from "./widgets.js";

// Connect writes dead letters without headers by default, so only the topic's name tells them.
const DEAD_LETTER_TOPIC = /(^|[._-])(dlq|dlt|dead[._-]?letters?)($|[._-])/i;
const PARTS = /** @type {const} */ (["key", "value"]);
const LABELS = { key: "Key", value: "Value" };
/** @type {[string, string][]} */
const HASHES = [["java", "By the key, as in Java and moldau"], ["librdkafka", "By the key, as in librdkafka"], ["sarama", "By the key, as in Sarama"]];

/** @typedef {"key" | "value"} Part */
/** @typedef {ReturnType<typeof useFields<Record<string, string>>>} Form */

/** @param {{ topic: string, partition: number, offset: string }} written */
function writtenMessage({ topic, partition, offset }) {
  return `Written to ${topic}, partition ${partition}, offset ${offset}.`;
}

/**
 * The format and the text of a key or value.
 * @param {Part} part
 * @param {Form} form
 * @param {boolean} hasRegistry
 * @param {Content} schemaChoice The fields that name the schema.
 * @returns {Content}
 */
function partFields(part, { values, bind }, hasRegistry, schemaChoice) {
  const [label, format] = [LABELS[part], values[`${part}_format`]];
  const formats = {
    text: "Text",
    hex: "Hex",
    ...(hasRegistry && { schema: "JSON, encoded with a schema" }),
    ...NUMBER_FORMATS,
    null: part === "key" ? "No key" : "Null (a tombstone)",
  };
  return [
    choiceField(`${label} format`, bind(`${part}_format`), Object.entries(formats)),
    format === "schema" && fieldRow(schemaChoice, textField(`${label} message (Protobuf)`, { placeholder: "First", ...bind(`${part}_message`) })),
    format !== "null" && textArea(label, { rows: part === "key" && format !== "schema" ? 1 : 6, ...bind(part) }),
  ];
}

/**
 * @param {Form} form
 * @param {[string, string][]} firstChoices
 */
function partitionFields({ values, bind }, firstChoices) {
  return fieldRow(
    choiceField("Choose the partition", bind("placement"), [...firstChoices, ...HASHES, ["number", "By its number"]]),
    values.placement === "number" && numberField("Partition", { required: true, ...bind("number") }),
  );
}

/**
 * @param {Form} form
 * @param {string} numberName The parameter that takes a partition's number.
 */
function placement({ values }, numberName) {
  return values.placement === "number" ? { [numberName]: values.number } : { partitioner: values.placement || null };
}

/**
 * The parameters of a key or value; empty fields are left out.
 * @param {Part} part
 * @param {Form} form
 */
function partParameters(part, { values }) {
  const ofSchema = values[`${part}_format`] === "schema" ? ["subject", "version", "schema_id", "message"] : [];
  const chosen = ["format", ...ofSchema].map((name) => [`${part}_${name}`, values[`${part}_${name}`] || null]);
  return { [part]: values[part] ?? "", ...Object.fromEntries(chosen) };
}

/** @param {Form} form */
function headerParameters({ values }) {
  return namedValues(values.headers ?? "").map(([name, value]) => ({ name, value }));
}

/** @param {Form} form */
function headersField({ bind }) {
  return textArea("Headers", { rows: 2, ...bind("headers") }, "One name=value on each line.");
}

/** @param {{ topic: string, close: () => void }} props */
export function ProduceDialog({ topic, close }) {
  const hasRegistry = useStatus().registry !== null;
  const firstFormat = (/** @type {Part} */ part, /** @type {string} */ otherwise) =>
    (["auto", "schema"].includes(rememberedFormat(topic, part)) ? otherwise : rememberedFormat(topic, part));
  /** @type {Record<string, string>} */
  const initial = { placement: "java", number: "", headers: "", key_format: firstFormat("key", "null"), value_format: firstFormat("value", "text") };
  for (const part of PARTS) Object.assign(initial, { [part]: "", [`${part}_subject`]: `${topic}-${part}`, [`${part}_version`]: "", [`${part}_message`]: "" });
  const form = useFields(initial);

  // The topic's schemas fill in the parts that the user hasn't touched yet.
  const template = useResource("record/template", { topic }, { once: true });
  const untouched = useRef(form.values).current;
  useLayoutEffect(() => {
    for (const part of PARTS) {
      const example = template.data?.[part];
      const isTouched = [part, `${part}_format`].some((name) => form.values[name] !== untouched[name]);
      if (example && !isTouched) form.set({ [part]: indentedJsonText(example), [`${part}_format`]: "schema" });
    }
  }, [template.data]);

  const send = async (/** @type {string | undefined} */ confirm) => {
    const content = { ...partParameters("key", form), ...partParameters("value", form), headers: headerParameters(form) };
    return writtenMessage(await post("record/produce", { topic, ...content, ...placement(form, "partition"), confirm }));
  };
  const body = [
    notice("warning", "The topic's schemas are unknown", template.error ? [template.error.message] : []),
    PARTS.map((part) => partFields(part, form, hasRegistry, [
      textField(`${LABELS[part]} subject`, { required: true, ...form.bind(`${part}_subject`) }),
      numberField(`${LABELS[part]} version`, { placeholder: "Latest", ...form.bind(`${part}_version`) }),
    ])),
    headersField(form),
    partitionFields(form, []),
  ];
  return h(ActionDialog, { title: "Produce a record", verb: "Send", body, send, close, confirmLosses: topic, repeatable: true });
}

/**
 * Whether all of the text's lines end as on Windows.
 * @param {string} text
 */
function hasWindowsLineEnds(text) {
  return text.includes("\r\n") && !/[\r\n]/.test(text.replaceAll("\r\n", ""));
}

/**
 * The form's values that give a stored field's content again.
 * @param {Part} part
 * @param {Field | null} field
 */
function editableField(part, field) {
  const hasSchema = field?.schema_id !== undefined && !field.error;
  let [format, text] = [field?.format === "json" ? "text" : (field?.format ?? "null"), field?.text ?? ""];
  if (hasSchema) [format, text] = ["schema", indentedJsonText(field.row?.exact && !field.row.truncated ? field.row.text : text)];
  // A text area turns a carriage return into a line feed. Those of Windows are put back when the text is sent.
  if (format === "text" && hasWindowsLineEnds(text)) text = text.replaceAll("\r\n", "\n");
  if (format === "text" && text.includes("\r")) {
    [format, text] = ["hex", Array.from(new TextEncoder().encode(text), (byte) => byte.toString(16).padStart(2, "0")).join("")];
  }
  return { [part]: text, [`${part}_format`]: format, [`${part}_schema_id`]: String(field?.schema_id ?? ""), [`${part}_message`]: field?.message ?? "" };
}

/**
 * The headers that are sent again, as lines of name=value; null if such lines can't hold them.
 * @param {KafkaRecord} record
 */
function editableHeaders({ headers, omitted_headers }) {
  const own = headers.filter((header) => !header.describes_failure);
  const fitsLine = own.every(({ name, value }) =>
    name !== "" && name === name.trim() && !name.includes("=") && value?.format === "text" && !value.truncated && !/[\r\n]/.test(name + value.text));
  return fitsLine && omitted_headers === 0 ? own.map(({ name, value }) => `${name}=${value?.text}`).join("\n") : null;
}

/** @param {{ topic: string, record: KafkaRecord, isDeadLetter?: boolean, close: () => void }} props */
export function ResendDialog({ topic, record, isDeadLetter, close }) {
  const hasRegistry = useStatus().registry !== null;
  const origin = record.dead_letter?.topic;
  const isReference = record.dead_letter?.is_reference;
  const lacksOrigin = !origin && (isDeadLetter || record.dead_letter !== null || DEAD_LETTER_TOPIC.test(topic));
  const headers = editableHeaders(record);
  /** @type {Record<string, string>} */
  const initial = {
    target: origin ?? (lacksOrigin ? "" : topic),
    timestamp: "now",
    placement: "",
    number: "",
    headers: headers ?? "",
    ...editableField("key", record.key),
    ...editableField("value", record.value),
  };
  const form = useFields(initial);
  const target = (form.values.target ?? "").trim();

  // A part that isn't edited keeps its bytes.
  const [edited, setEdited] = useState({ key: false, value: false, headers: false });
  const editable = { key: !record.key?.truncated, value: !record.value?.truncated && !record.value?.hidden, headers: headers !== null };
  // So does one whose fields are as they began: its text may be a decoder's guess, or leave something out.
  const isChanged = (/** @type {Part} */ part) =>
    edited[part] && ["", "_format", "_schema_id", "_message"].some((ending) => form.values[part + ending] !== initial[part + ending]);
  const inexact = PARTS.filter((part) => edited[part] && record[part]?.inexact).map((part) =>
    `The ${part}'s text doesn't show all of its bytes. An edit drops the rest, such as unknown Protobuf fields or white space.`);
  const editBox = (/** @type {keyof typeof edited} */ name) => html`
    <label class="checkbox" title=${editable[name] ? null : "The form can't hold this part unchanged."}>
      <input type="checkbox" checked=${edited[name]} disabled=${!editable[name]}
             onChange=${(/** @type {Event} */ event) => setEdited({ ...edited, [name]: control(event).checked })} />Edit the ${name}
    </label>`;

  const body = [
    textField("Target topic", { required: true, ...form.bind("target") },
      origin ? "The record's headers name this topic as its origin." : lacksOrigin && "This dead letter's headers don't name the topic that it came from."),
    !isReference && html`<div key="edits" class="actions">${PARTS.map(editBox)}${editBox("headers")}</div>`,
    PARTS.map((part) => edited[part] && partFields(part, form, hasRegistry,
      numberField(`${LABELS[part]} schema id`, { placeholder: "The topic's latest", ...form.bind(`${part}_schema_id`) }))),
    notice("warning", "An edit changes more than it shows", inexact),
    edited.headers && headersField(form),
    partitionFields(form, [["", "The record's own"]]),
    choiceField("Timestamp", form.bind("timestamp"), [["now", "The current time"], ["keep", "The record's own"]]),
    lossNotice([
      "Every reader of that topic gets the record as a new one, after any later records with its key. ",
      "The parts that you don't edit stay as they are, without the headers that describe a failure. ",
      isReference ? "This dead letter has no copy of its job, so the record at the offset in its headers is sent. " : "",
      form.values.timestamp === "keep" ? "If the timestamp is older than the topic's retention, the record may be deleted at once." : "",
    ]),
  ];
  const editedPart = (/** @type {Part} */ part) => {
    const hadReturns = record[part]?.schema_id === undefined && form.values[`${part}_format`] === "text" && hasWindowsLineEnds(record[part]?.text ?? "");
    return isChanged(part) && { ...partParameters(part, form), ...(hadReturns && { [part]: form.values[part]?.replaceAll("\n", "\r\n") }) };
  };
  const send = async (/** @type {string | undefined} */ confirm) => writtenMessage(await post("record/resend", {
    topic,
    partition: record.partition,
    offset: record.offset,
    target,
    timestamp: form.values.timestamp,
    ...placement(form, "target_partition"),
    ...editedPart("key"),
    ...editedPart("value"),
    ...(edited.headers && { replace_headers: true, headers: headerParameters(form) }),
    confirm,
  }));
  return h(ActionDialog, { title: "Send the record again", verb: "Send", body, send, close, confirmLosses: target });
}
