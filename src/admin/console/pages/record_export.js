// Saves all records that a search finds as a file.

/** @import { Field, KafkaRecord, RecordPage, RecordQuery } from "./types.js" */
import { ApiError, post } from "./api.js";
import { bytes, count, plural } from "./format.js";
import { ActionDialog, choiceField, useFields } from "./forms.js";
import { h, html, useEffect, useRef, useState } from "./preact.js";
import { NUMBER_FORMATS } from "./record_formats.js";

const PAGE_RECORDS = 500;
const MAX_RECORDS = 100_000;
const MAX_LENGTH = 256 * 1024 * 1024;
const BLOB_LENGTH = 16_384;
const BUSY_RETRY_MS = 1000;
const CSV_HEADER = "\ufeffpartition,offset,timestamp,key,value,headers,key_format,value_format,key_base64,value_base64\r\n";

/**
 * As `moldau consume --json` writes bytes.
 * @param {Field | null} field
 */
function jsonField(field) {
  if (field && field.format in NUMBER_FORMATS) return { base64: field.base64 };
  if (field?.format !== "hex") return field?.text ?? null;
  return { base64: btoa(field.text.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)))) };
}

/** @param {KafkaRecord} record */
function headersJson({ headers }) {
  return JSON.stringify(headers.map(({ name, value }) => [name, jsonField(value)]));
}

/**
 * The members with which `moldau produce --json` gives a decoded field its bytes again.
 * @param {string} name
 * @param {Field | null} field
 */
function schemaMember(name, field) {
  if (field?.hidden) return `,"${name}_hidden":true`;
  if (field?.schema_id === undefined || field.error) return "";
  const members = Object.entries({ schema_id: field.schema_id, message: field.message, base64: field.base64 });
  return members.map(([member, value]) => (value === undefined ? "" : `,"${name}_${member}":${JSON.stringify(value)}`)).join("");
}

/**
 * Written by hand, because offsets and timestamps may exceed JavaScript's numbers.
 * @param {KafkaRecord} record
 */
export function jsonLine(record) {
  const [key, value] = [record.key, record.value].map((field) => JSON.stringify(jsonField(field)));
  const place = `"partition":${record.partition},"offset":${record.offset},"timestamp":${record.timestamp_ms}`;
  const schemas = schemaMember("key", record.key) + schemaMember("value", record.value);
  return `{${place},"key":${key},"value":${value},"headers":${headersJson(record)}${schemas}}\n`;
}

/**
 * A spreadsheet would run text that begins like a formula, so that gets an apostrophe. So does text that begins with
 * one, which keeps the rule reversible.
 * @param {string | undefined} text
 */
export function csvCell(text) {
  if (text === undefined) return "";
  return `"${(/^\s*[=+\-@'＝＋－＠]|^[\t\r\n]/.test(text) ? `'${text}` : text).replaceAll('"', '""')}"`;
}

/** @param {KafkaRecord} record */
export function csvLine(record) {
  const texts = [...[record.key, record.value].map((field) => (field?.row ?? field)?.text), headersJson(record)].map(csvCell);
  const formats = [record.key, record.value].map((field) => field?.format ?? "null");
  const storedBytes = [record.key?.base64, record.value?.base64].map(csvCell);
  return `${[record.partition, record.offset, record.timestamp_ms ?? "", ...texts, ...formats, ...storedBytes].join(",")}\r\n`;
}

/**
 * Waits while other requests keep the console busy.
 * @param {object} start
 * @param {AbortSignal} signal
 * @returns {Promise<RecordPage>}
 */
async function loadPage(start, signal) {
  for (;;) {
    try {
      return await post("records", { ...start, limit: PAGE_RECORDS, whole: true }, { signal });
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== "busy") throw error;
      await new Promise((resolve) => setTimeout(resolve, BUSY_RETRY_MS));
    }
  }
}

/**
 * Pages from the search's start to the ends that the partitions had at the first request. A page of large records may lack
 * older ones of other partitions, so the lines are sorted at the end.
 * @param {RecordQuery} query
 * @param {(record: KafkaRecord) => string} format
 * @param {(found: number) => void} onProgress
 * @param {AbortSignal} signal
 */
async function collect(query, format, onProgress, signal) {
  /** @type {{ time: number, line: BlobPart }[]} */
  const lines = [];
  /** @type {Map<number, number>} The latest time in each partition so far, by which its records keep their order. */
  const times = new Map();
  const notes = new Set();
  /** @type {Map<number, bigint> | undefined} */
  let ends;
  let length = 0;
  const finish = () => ({ parts: lines.sort((left, right) => left.time - right.time).map(({ line }) => line), found: lines.length, notes });
  /** @type {object} */
  let start = query.from === "latest" ? { ...query, from: "earliest" } : query;
  for (;;) {
    const page = await loadPage(start, signal);
    const known = (ends ??= new Map(page.partitions.map((one) => [one.partition, BigInt(one.end_offset)])));
    for (const warning of page.warnings) notes.add(warning);
    for (const record of page.records.filter((one) => BigInt(one.offset) < (known.get(one.partition) ?? 0n))) {
      if (lines.length >= MAX_RECORDS || length >= MAX_LENGTH) {
        notes.add(`The export stopped at its limit of ${count(MAX_RECORDS)} records or ${bytes(MAX_LENGTH)}: narrow the search.`);
        return finish();
      }
      if (record.key?.error || record.value?.error) notes.add("Some records are hidden or couldn't be decoded.");
      const line = format(record);
      const time = Math.max(times.get(record.partition) ?? 0, Number(record.timestamp_ms));
      times.set(record.partition, time);
      // The browser may keep a blob on disk.
      lines.push({ time, line: line.length > BLOB_LENGTH ? new Blob([line]) : line });
      length += line.length;
    }
    onProgress(lines.length);
    if (page.partitions.every((one) => BigInt(one.scanned_to) >= (known.get(one.partition) ?? 0n))) return finish();
    if (page.scanned === 0 && "cursor" in start && start.cursor === page.newer) throw new Error("The cluster sends no records. Try again.");
    start = { ...query, cursor: page.newer };
  }
}

/**
 * @param {string} name
 * @param {BlobPart[]} parts
 */
export function saveFile(name, parts) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** @param {{ query: RecordQuery, close: () => void }} props */
export function ExportDialog({ query, close }) {
  const { values, bind } = useFields({ kind: "jsonl" });
  const [progress, setProgress] = useState("");
  const abort = useRef(new AbortController());
  useEffect(() => () => abort.current.abort(), []);
  const send = async () => {
    const isCsv = values.kind === "csv";
    const onProgress = (/** @type {number} */ found) => setProgress(`${plural(found, "record")} so far…`);
    const { parts, found, notes } = await collect(query, isCsv ? csvLine : jsonLine, onProgress, abort.current.signal);
    saveFile(`${query.topic}.${values.kind}`, isCsv ? [CSV_HEADER, ...parts] : parts);
    return [`Exported ${plural(found, "record")}.`, ...notes].join(" ");
  };
  const body = [
    html`<p>The file has all records that this search finds, in full and oldest first.</p>`,
    choiceField("File format", bind("kind"), [["jsonl", "JSON Lines"], ["csv", "CSV"]]),
    html`<p class="muted">${progress}</p>`,
  ];
  return h(ActionDialog, { title: "Export records", verb: "Export", body, send, close, stoppable: true });
}
