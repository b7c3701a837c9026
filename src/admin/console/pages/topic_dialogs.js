// The dialogs that create, configure, enlarge, empty and delete a topic.

/** @import { Content } from "./preact.js" */
/** @import { Topic, TopicSetting } from "./types.js" */
import { post } from "./api.js";
import { bytes, plural, visible } from "./format.js";
import { ActionDialog, fieldRow, lossNotice, namedValues, numberField, textArea, textField, useFields } from "./forms.js";
import { useResource } from "./poll.js";
import { h, html, useState } from "./preact.js";
import { href } from "./router.js";
import { control, loaded } from "./widgets.js";

const UNITS_HINT = "Times and sizes may have a unit, as in 12h, 7d and 10GB.";

/** @param {{ close: () => void }} props */
export function CreateTopicDialog({ close }) {
  const { values, bind } = useFields({ name: "", partitions: "", replicas: "", settings: "" });
  const send = async () => {
    const name = values.name.trim();
    const config = Object.fromEntries(namedValues(values.settings).map(([setting, value]) => [setting, value.trim()]));
    await post("topic/create", { name, partitions: values.partitions || null, replication_factor: values.replicas || null, config });
    location.hash = href("topic", { name });
  };
  const body = [
    textField("Name", { required: true, maxlength: 249, ...bind("name") }),
    fieldRow(
      numberField("Partitions", { placeholder: "Default", ...bind("partitions") }),
      numberField("Replicas", { placeholder: "Default", ...bind("replicas") }),
    ),
    textArea("Settings", { placeholder: "retention.ms=1d", ...bind("settings") }, `One name=value on each line. ${UNITS_HINT}`),
  ];
  return h(ActionDialog, { title: "New topic", verb: "Create", body, send, close });
}

/** @param {{ name: string, settings: TopicSetting[], close: () => void }} props */
export function ConfigureTopicDialog({ name, settings: current, close }) {
  // Edits are relative to the settings at the opening, however they change meanwhile.
  const [settings] = useState(() => current.toSorted((left, right) => Number(right.source === "topic") - Number(left.source === "topic")));
  // Null stands for the default.
  const [edits, setEdits] = useState(/** @type {Map<string, string | null>} */ (new Map()));
  /**
   * @param {TopicSetting} setting
   * @param {string | null} value
   */
  const edit = (setting, value) => setEdits((previous) => {
    const next = new Map(previous);
    if (value === (setting.value ?? "")) next.delete(setting.name);
    else next.set(setting.name, value);
    return next;
  });
  /** @param {TopicSetting} setting */
  const row = (setting) => {
    const isReset = edits.get(setting.name) === null;
    const onReset = (/** @type {Event} */ event) => edit(setting, control(event).checked ? null : (setting.value ?? ""));
    return html`
      <div key=${setting.name} class="topic-setting ${edits.has(setting.name) ? "edited" : ""}">
        <code>${setting.name}</code>
        <input aria-label=${setting.name} spellcheck=${false} disabled=${isReset} placeholder=${isReset ? "Default" : ""}
               value=${isReset ? "" : (edits.get(setting.name) ?? setting.value ?? "")}
               onInput=${(/** @type {Event} */ event) => edit(setting, control(event).value)} />
        ${setting.source === "topic" && html`
          <label class="checkbox">
            <input type="checkbox" aria-label="Default for ${setting.name}" checked=${isReset} onChange=${onReset} />Default
          </label>`}
      </div>`;
  };
  const send = async (/** @type {string | undefined} */ confirm) => {
    const config = Object.fromEntries([...edits].filter(([, value]) => value !== null));
    const reset = [...edits.keys()].filter((setting) => edits.get(setting) === null);
    await post("topic/configure", { name, config, reset, confirm });
  };
  const body = html`<p class="muted">${UNITS_HINT}</p><div key="list" class="topic-settings">${settings.map(row)}</div>`;
  const verb = edits.size > 0 ? `Save ${plural(edits.size, "change")}` : "Save";
  return h(ActionDialog, { title: "Edit settings", verb, body, send, close, confirmLosses: name, ready: edits.size > 0 });
}

/** @param {{ topic: Topic, close: () => void }} props */
export function GrowTopicDialog({ topic: { name, partitions }, close }) {
  const { values, bind } = useFields({ total: String(partitions.length + 1) });
  const body = [
    numberField("Partitions in all", { required: true, ...bind("total") }, `It has ${plural(partitions.length, "partition")}.`),
    lossNotice("Partitions can't be removed. Most keys will go to another partition than before, so their order is lost once."),
  ];
  const send = async () => void (await post("topic/grow", { name, partitions: values.total, confirm: name }));
  return h(ActionDialog, { title: "Add partitions", verb: "Add", body, send, close, confirm: name });
}

/**
 * @param {Topic} topic
 * @returns {Content}
 */
function unreadRecords({ groups }) {
  const behind = groups.filter((group) => group.lag !== 0);
  const item = (/** @type {Topic["groups"][number]} */ { name, lag }) =>
    html`<li><bdi>${visible(name)}</bdi>: ${lag === null ? "unknown" : plural(lag, "record")}</li>`;
  return behind.length > 0 && html`<div><p>These groups haven't read all of them:</p><ul>${behind.map(item)}</ul></div>`;
}

/**
 * Lists the views and connectors that read or write the topic. The list of groups has no views and no writers.
 * @param {{ name: string }} props
 */
function TopicUsers({ name }) {
  const focus = `topic:${name}`;
  const { nodes = [], edges = [] } = useResource("pipeline", { focus, limit: 2000 }).data ?? {};
  const items = nodes
    .filter((node) => ["view", "source", "sink"].includes(node.kind))
    .flatMap((node) => {
      const reads = edges.some((edge) => edge.from === focus && edge.to === node.id);
      if (!reads && !edges.some((edge) => edge.from === node.id && edge.to === focus)) return [];
      const kind = node.kind === "view" ? "view" : "connector";
      return [html`<li>The ${kind} <bdi>${visible(node.name)}</bdi> ${reads ? "reads" : "writes"} it.</li>`];
    });
  return items.length > 0 ? html`<div><p>The topic is in use:</p><ul>${items}</ul></div>` : null;
}

/** @param {{ topic: Topic, close: () => void }} props */
export function EmptyTopicDialog({ topic, close }) {
  const { name } = topic;
  const preview = useResource("topic/preview", { name }, { once: true });
  const body = loaded(preview, ({ records }) =>
    records === null
      ? lossNotice("A partition is offline, so the topic can't be emptied now.")
      : [lossNotice(`${plural(records, "record")} will be deleted for good. Records that arrive from now on stay.`), unreadRecords(topic)]);
  const send = async () => {
    await post("topic/empty", { name, id: preview.data?.id, ends: preview.data?.ends, confirm: name });
    return "The records are deleted.";
  };
  return h(ActionDialog, { title: "Empty the topic", verb: "Empty", body, send, close, confirm: name, ready: preview.data?.records != null });
}

/** @param {{ topic: Topic, close: () => void }} props */
export function DeleteTopicDialog({ topic, close }) {
  const { name } = topic;
  const preview = useResource("topic/preview", { name }, { once: true });
  const size = topic.size_bytes === null ? "" : ` (${bytes(topic.size_bytes)})`;
  const body = loaded(preview, ({ records }) => [
    lossNotice([
      `The topic will be deleted for good, with ${records === null ? "all its records" : plural(records, "record")}${size}, `,
      "its settings and the offsets of all groups in it.",
    ]),
    unreadRecords(topic),
    h(TopicUsers, { name }),
  ]);
  const send = async () => {
    await post("topic/delete", { name, id: preview.data?.id, confirm: name });
    location.hash = href("topics");
  };
  return h(ActionDialog, { title: "Delete the topic", verb: "Delete", body, send, close, confirm: name, ready: preview.data !== null });
}
