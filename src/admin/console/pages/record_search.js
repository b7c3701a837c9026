// The form that chooses which records to show. Its values are the page's parameters, so a search can be bookmarked.

/** @import { Content } from "./preact.js" */
/** @import { RecordQuery } from "./types.js" */
import { TIME_ZONE, timestamp } from "./format.js";
import { html, useState } from "./preact.js";
import { SHOWN_FORMATS, rememberFormat, rememberedFormat } from "./record_formats.js";
import { control } from "./widgets.js";

const STARTS = { latest: "Newest", earliest: "Oldest", time: "Time", offset: "Offset" };

/**
 * @param {string} topic
 * @param {URLSearchParams} parameters
 * @returns {RecordQuery}
 */
export function recordQuery(topic, parameters) {
  const value = (/** @type {string} */ name) => parameters.get(name) || undefined;
  const partition = value("partition");
  return {
    topic,
    // JSON has no NaN. The console refuses -1, whereas null could mean all partitions.
    partition: partition === undefined ? undefined : /^\d+$/.test(partition) ? Number(partition) : -1,
    from: value("from") ?? "latest",
    time_ms: value("time_ms"),
    offset: value("offset"),
    filter: value("filter"),
    where: value("where")?.trim() || undefined,
    time_zone: value("zone") ?? TIME_ZONE,
    key_format: value("key_format") ?? value("format") ?? rememberedFormat(topic, "key"),
    value_format: value("value_format") ?? value("format") ?? rememberedFormat(topic, "value"),
  };
}

/**
 * @param {string} id
 * @param {string} label
 * @param {Content} input
 */
function labelled(id, label, input) {
  return html`<div key=${id} class="control ${id}"><label for=${id}>${label}</label>${input}</div>`;
}

/** @param {{ query: RecordQuery, form: { current: HTMLFormElement | null }, onSearch: (parameters: Record<string, string>) => void }} props */
export function RecordSearch({ query, form, onSearch }) {
  const [draft, setDraft] = useState({
    from: query.from ?? "latest",
    time: timestamp(query.time_ms ?? String(Math.floor(Date.now() / 60_000) * 60_000)).replace(" ", "T").replace(".000", ""),
    offset: query.offset ?? "",
    partition: String(query.partition ?? ""),
    filter: query.filter ?? "",
    where: query.where ?? "",
    key_format: query.key_format,
    value_format: query.value_format,
  });
  /** @param {keyof typeof draft} name */
  const bind = (name) => ({
    id: `record-${name}`,
    value: draft[name],
    onInput: (/** @type {Event} */ event) => {
      const { value } = control(event);
      setDraft((previous) => ({ ...previous, [name]: value }));
    },
  });
  /**
   * @param {"from" | "key_format" | "value_format"} name
   * @param {Record<string, string>} choices
   */
  const select = (name, choices) =>
    html`<select ...${bind(name)}>${Object.entries(choices).map(([value, text]) => html`<option value=${value}>${text}</option>`)}</select>`;

  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const { from, time, offset, partition, filter, where, key_format, value_format } = draft;
    rememberFormat(query.topic, "key", key_format);
    rememberFormat(query.topic, "value", value_format);
    const time_ms = from === "time" ? String(new Date(time).getTime()) : "";
    // With its time zone, a link finds the same records for everybody.
    const zone = where.trim() ? (query.time_zone ?? TIME_ZONE) : "";
    onSearch({ from, time_ms, offset: from === "offset" ? offset : "", partition, filter, where, zone, key_format, value_format });
  };
  const byOffset = draft.from === "offset";
  return html`
    <form ref=${form} class="record-search" role="search" aria-label="Records" onSubmit=${onSubmit}>
      ${labelled("record-from", "Start at", select("from", STARTS))}
      ${draft.from === "time" &&
        labelled("record-time", `Time (${TIME_ZONE})`, html`<input type="datetime-local" step="any" required ...${bind("time")} />`)}
      ${byOffset && labelled("record-offset", "Offset", html`<input inputmode="numeric" pattern="[0-9]+" required ...${bind("offset")} />`)}
      ${labelled("record-partition", "Partition", html`
        <input inputmode="numeric" pattern="[0-9]+" placeholder=${byOffset ? "" : "All"} required=${byOffset} ...${bind("partition")} />`)}
      ${labelled("record-key_format", "Keys as", select("key_format", SHOWN_FORMATS))}
      ${labelled("record-value_format", "Values as", select("value_format", SHOWN_FORMATS))}
      ${labelled("record-filter", "Filter", html`
        <input type="search" placeholder="Text in key, value or headers" spellcheck=${false} ...${bind("filter")} />`)}
      ${labelled("record-where", query.time_zone === TIME_ZONE ? "SQL condition" : `SQL condition (${query.time_zone})`, html`
        <input type="search" placeholder="total > 100 AND status = 'paid'" title="Times are in ${query.time_zone}" spellcheck=${false} ...${bind("where")} />`)}
      <button key="submit" type="submit" class="primary">Search</button>
    </form>`;
}
