// The dialogs that reset or delete a group's offsets. Each shows its changes first.

/** @import { Content } from "./preact.js" */
/** @import { GetRoutes, Group, OffsetChange } from "./types.js" */
import { asApiError, post } from "./api.js";
import { TIME_ZONE, UNKNOWN, plural } from "./format.js";
import { ActionDialog, choiceField, fieldRow, lossNotice, numberField, textField, useFields } from "./forms.js";
import { useResource } from "./poll.js";
import { h, html } from "./preact.js";
import { href } from "./router.js";
import { table } from "./table.js";
import { errorMessage, loaded } from "./widgets.js";

/** @type {[string, string][]} */
const TARGETS = [["earliest", "The oldest record"], ["latest", "The end"], ["time", "A time"], ["offset", "An offset"], ["shift", "Shift by"]];
const STARTS_ANEW = "Its consumers will start as their auto.offset.reset says, and may skip or repeat records.";

/**
 * @param {Group} group
 * @returns {[string, string][]}
 */
function topicChoices(group) {
  return [...new Set(group.partitions.map((row) => row.topic))].map((topic) => [topic, topic]);
}

/**
 * @param {OffsetChange[]} rows
 * @param {boolean} hasTargets
 */
function offsetTable(rows, hasTargets) {
  return html`<div class="card">${table({
    label: "Preview",
    rows,
    rowKey: (row) => `${row.topic}/${row.partition}`,
    empty: "The group has no offsets here.",
    columns: [
      { title: "Topic", cell: (row) => row.topic },
      { title: "Partition", numeric: true, cell: (row) => row.partition },
      { title: "Offset now", numeric: true, cell: (row) => row.from ?? UNKNOWN },
      { title: "New offset", numeric: true, cell: (row) => (hasTargets ? row.to : "None") },
    ],
  })}</div>`;
}

/** @param {number} members */
function membersNotice(members) {
  return members > 0 && errorMessage(`The group has ${plural(members, "member")}. Stop them first.`);
}

/** @param {GetRoutes["group/preview"]} preview */
function resetEffect({ skipped, repeated, warning }) {
  return [
    lossNotice(`The group will skip ${plural(skipped, "record")}, and read ${plural(repeated, "record")} again.`),
    warning && lossNotice(`Note that ${warning}.`),
  ];
}

/** @param {{ members: number }} preview */
const hasNoMembers = ({ members }) => members === 0;

/** @param {{ name: string, choice: Record<string, string | null>, fields: Content, close: () => void }} props */
function ResetPreview({ name, choice, fields, close }) {
  const resource = useResource("group/preview", { name, ...choice }, { until: hasNoMembers });
  // The data of the last choice stays until the response to this one has come.
  const preview = resource.current ? resource.data : null;
  const send = async () => {
    const offsets = preview?.offsets.map(({ topic, partition, from, to }) => ({ topic, partition, from, to }));
    await post("group/reset", { name, offsets, confirm: name }).catch((error) => {
      if (asApiError(error).code === "conflict") resource.reload();
      throw error;
    });
    return "The offsets are reset.";
  };
  const body = [
    html`<div key="fields" class="stack">${fields}</div>`,
    loaded(resource, (data) => [offsetTable(data.offsets, true), membersNotice(data.members) || resetEffect(data)]),
  ];
  const ready = Boolean(preview && preview.offsets.length > 0 && preview.members === 0);
  return h(ActionDialog, { title: "Reset offsets", verb: "Reset", body, send, close, confirm: name, ready });
}

/** @param {{ group: Group, close: () => void }} props */
export function ResetOffsetsDialog({ group, close }) {
  const now = new Date(Date.now() - new Date().getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
  const { values, bind } = useFields({ topic: "", partition: "", to: "earliest", time: now, offset: "0", shift: "0" });
  const { topic, partition, to } = values;
  const value = to === "time" ? String(new Date(values.time).getTime()) : to === "offset" ? values.offset : to === "shift" ? values.shift : null;
  const fields = [
    fieldRow(
      choiceField("Topic", bind("topic"), [["", "All"], ...topicChoices(group)]),
      topic !== "" && numberField("Partition", { placeholder: "All", ...bind("partition") }),
    ),
    fieldRow(
      choiceField("Reset to", bind("to"), TARGETS),
      to === "time" && textField(`Time (${TIME_ZONE})`, { type: "datetime-local", step: "any", required: true, ...bind("time") }),
      to === "offset" && numberField("Offset", { required: true, ...bind("offset") }),
      to === "shift" && numberField("Records", { required: true, pattern: "[+\\-]?[0-9]+", inputmode: "text", ...bind("shift") }),
    ),
  ];
  return h(ResetPreview, { name: group.name, choice: { topic: topic || null, partition: (topic && partition) || null, to, value }, fields, close });
}

/** @param {{ group: Group, close: () => void }} props */
export function DeleteOffsetsDialog({ group, close }) {
  const { name } = group;
  const topics = topicChoices(group);
  const { values, bind } = useFields({ topic: topics[0]?.[0] ?? "" });
  const resource = useResource("group/offsets", { name }, { once: true });
  const rows = resource.data?.offsets.filter((row) => row.topic === values.topic) ?? [];
  const body = [
    choiceField("Topic", bind("topic"), topics),
    loaded(resource, () => [offsetTable(rows, false), lossNotice(`The group will lose its place in this topic. ${STARTS_ANEW}`)]),
  ];
  const send = async () => {
    await post("group/delete-offsets", { name, topic: values.topic, confirm: name });
    return "The offsets are deleted.";
  };
  return h(ActionDialog, { title: "Delete offsets", verb: "Delete", body, send, close, confirm: name, ready: rows.length > 0 });
}

/** @param {{ group: Group, close: () => void }} props */
export function DeleteGroupDialog({ group: { name }, close }) {
  const resource = useResource("group/offsets", { name }, { until: hasNoMembers });
  const body = loaded(resource, ({ offsets, members }) => [
    offsetTable(offsets, false),
    membersNotice(members) || lossNotice(`The group will be deleted with all its offsets. ${STARTS_ANEW}`),
  ]);
  const send = async () => {
    await post("group/delete", { name, confirm: name });
    location.hash = href("groups");
  };
  return h(ActionDialog, { title: "Delete the group", verb: "Delete", body, send, close, confirm: name, ready: resource.data?.members === 0 });
}
