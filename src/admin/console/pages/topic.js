// One topic, with tabs for its records, partitions, groups and settings.

/** @import { PageProps } from "./router.js" */
/** @import { Partition, Topic, TopicSetting } from "./types.js" */
import { UNKNOWN, bytes, count, matches, rate, withUnit } from "./format.js";
import { ChangeButton } from "./forms.js";
import { useResource } from "./poll.js";
import { h, html, useRef } from "./preact.js";
import { ProduceDialog } from "./record_forms.js";
import { Records } from "./records.js";
import { useRights } from "./rights.js";
import { href } from "./router.js";
import { topicQueryHref } from "./sql.js";
import { table } from "./table.js";
import { ConfigureTopicDialog, DeleteTopicDialog, EmptyTopicDialog, GrowTopicDialog } from "./topic_dialogs.js";
import { topicBadge } from "./topics.js";
import { badge, card, loaded, nameLink, pageHeader, problemList, searchBox, stats, tag, userText } from "./widgets.js";

const TABS = ["Records", "Partitions", "Groups", "Settings"];
const SOURCE_NAMES = {
  topic: "This topic",
  broker: "Broker",
  cluster: "Cluster",
  file: "Broker's file",
  default: "Default",
  unknown: "Unknown",
};

/** @param {Partition} partition */
function partitionBadge({ leader, replicas, in_sync_replicas }) {
  if (leader === null || leader < 0) return badge("bad", "Offline");
  return in_sync_replicas.length < replicas.length ? badge("bad", "Under-replicated") : badge("good", "In sync");
}

/** @param {Topic} topic */
function isTiered(topic) {
  return topic.partitions.some((row) => typeof row.remote_bytes === "number");
}

/**
 * @param {Topic} topic
 * @param {"remote_bytes" | "upload_lag_bytes"} field
 */
function totalBytes(topic, field) {
  const known = topic.partitions.every((row) => typeof row[field] === "number");
  return bytes(known ? topic.partitions.reduce((total, row) => total + Number(row[field]), 0) : null);
}

/** @param {Topic} topic */
function partitionTable(topic) {
  const tiering = [
    { title: "Uploaded", number: (/** @type {Partition} */ row) => row.remote_bytes, format: bytes },
    { title: "Awaiting upload", number: (/** @type {Partition} */ row) => row.upload_lag_bytes, format: bytes },
  ];
  return table({
    label: "Partitions",
    rows: topic.partitions,
    rowKey: (row) => row.partition,
    empty: "The topic has no partitions.",
    columns: [
      {
        title: "Partition",
        sort: (row) => row.partition,
        cell: ({ partition }) => html`<a href=${href("topic", { name: topic.name, partition })}>${partition}</a>`,
      },
      { title: "Status", cell: partitionBadge, sort: (row) => row.in_sync_replicas.length - row.replicas.length },
      { title: "Leader", cell: (row) => row.leader ?? UNKNOWN, sort: (row) => row.leader },
      { title: "Replicas", cell: (row) => row.replicas.join(", ") },
      { title: "In sync", cell: (row) => row.in_sync_replicas.join(", ") || UNKNOWN },
      { title: "Start offset", numeric: true, cell: (row) => row.start_offset ?? UNKNOWN, sort: (row) => row.start_offset },
      { title: "End offset", numeric: true, cell: (row) => row.end_offset ?? UNKNOWN, sort: (row) => row.end_offset },
      { title: "Size", number: (row) => row.size_bytes, format: bytes },
      ...(isTiered(topic) ? tiering : []),
    ],
  });
}

/** @param {Topic} topic */
function groupTable(topic) {
  return table({
    label: "Groups",
    rows: topic.groups,
    rowKey: (group) => group.name,
    empty: "No group reads this topic.",
    columns: [
      { title: "Group", cell: (group) => nameLink("group", group.name), sort: (group) => group.name },
      { title: "Lag", number: (group) => group.lag },
    ],
  });
}

/** @param {TopicSetting} setting */
function settingValue({ name, value, sensitive }) {
  if (sensitive) return tag("Hidden");
  if (!value) return html`<span class="muted">${value === null ? "not set" : "empty"}</span>`;
  return html`<code class="wrap">${userText(value)}</code> <span class="muted">${withUnit(name, value)}</span>`;
}

/** @param {PageProps & { name: string, denial: string | null }} props */
function Settings({ name, parameters, denial }) {
  const search = parameters.get("q") ?? "";
  const resource = useResource("topic/settings", { name }, { intervalMs: 10_000 });
  return loaded(resource, ({ settings }) => {
    const own = (/** @type {TopicSetting} */ setting) => setting.source === "topic";
    const list = table({
      label: "Settings",
      rows: settings.filter((setting) => matches(setting.name, search)).sort((left, right) => Number(own(right)) - Number(own(left))),
      rowKey: (setting) => setting.name,
      empty: "No setting matches the search.",
      filter: search,
      columns: [
        { title: "Name", cell: (setting) => html`<code>${setting.name}</code>`, sort: (setting) => setting.name },
        { title: "Value", cell: settingValue },
        {
          title: "Set by",
          sort: (setting) => setting.source,
          cell: (setting) => (own(setting) ? tag(SOURCE_NAMES.topic) : html`<span class="muted">${SOURCE_NAMES[setting.source]}</span>`),
        },
      ],
    });
    const edit = h(ChangeButton, { label: "Edit", denial, dialog: (close) => h(ConfigureTopicDialog, { name, settings, close }) });
    return card("Settings", list, html`<div class="actions">${searchBox("Search settings", parameters)}${edit}</div>`);
  });
}

/**
 * @param {Topic} topic
 * @param {(operation: string) => string | null} deny
 */
function topicButtons(topic, deny) {
  return [
    h(ChangeButton, { label: "Produce", primary: true, denial: deny("Write"), dialog: (close) => h(ProduceDialog, { topic: topic.name, close }) }),
    h(ChangeButton, { label: "Add partitions", denial: deny("Alter"), dialog: (close) => h(GrowTopicDialog, { topic, close }) }),
    h(ChangeButton, { label: "Empty", denial: deny("Delete"), dialog: (close) => h(EmptyTopicDialog, { topic, close }) }),
    h(ChangeButton, { label: "Delete", denial: deny("Delete"), dialog: (close) => h(DeleteTopicDialog, { topic, close }) }),
  ];
}

/** @param {PageProps} props */
export function TopicPage({ parameters }) {
  const name = parameters.get("name") ?? "";
  const tab = TABS.find((title) => title.toLowerCase() === parameters.get("tab")) ?? "Records";
  const resource = useResource("topic", { name });
  const topic = resource.data;
  const deny = useRights("topic", name);
  const tabLink = (/** @type {string} */ title) =>
    html`<a href=${href("topic", { name, tab: title.toLowerCase() })} aria-current=${title === tab ? "page" : null}>${title}</a>`;
  const summary = loaded(resource, (data) => [
    problemList(data.problems),
    stats([
      ["Partitions", count(data.partitions.length)],
      ["Records", count(data.records)],
      ["Size", bytes(data.size_bytes)],
      ["Rate", rate(data.rate)],
    ]),
    isTiered(data) &&
      stats([
        ["Uploaded", totalBytes(data, "remote_bytes")],
        ["Awaiting upload", totalBytes(data, "upload_lag_bytes")],
      ]),
  ]);
  // The records and dialogs stay through an outage, so that a tail continues where it stopped and no form is lost.
  const known = useRef(topic);
  if (topic || resource.error?.code === "not_found") known.current = topic;
  const badges = topic && [topicBadge(topic), topic.internal && tag("Internal")];
  const actions = known.current && [
    html`<a class="button" href=${topicQueryHref(name)}>Query with SQL</a>`,
    !known.current.internal && topicButtons(known.current, deny),
  ];
  return html`
    ${pageHeader({ title: name, parent: ["topics", "Topics"], badges, actions })}
    <div key="summary">${summary}</div>
    ${known.current && html`
      <div key="tabs" class="stack">
        <nav class="tabs" aria-label="Topic">${TABS.map(tabLink)}</nav>
        ${tab === "Records" && h(Records, { topic: name, parameters })}
        ${tab === "Partitions" && topic && html`<div class="card">${partitionTable(topic)}</div>`}
        ${tab === "Groups" && topic && html`<div class="card">${groupTable(topic)}</div>`}
        ${tab === "Settings" && h(Settings, { name, parameters, denial: deny("AlterConfigs") })}
      </div>`}`;
}
