// One group: its lag over time, its offsets and its members.

/** @import { PageProps } from "./router.js" */
/** @import { Group } from "./types.js" */
import { UNKNOWN, count, rate } from "./format.js";
import { ChangeButton } from "./forms.js";
import { DeleteGroupDialog, DeleteOffsetsDialog, ResetOffsetsDialog } from "./group_dialogs.js";
import { GROUP_KINDS } from "./groups.js";
import { LagChart } from "./lag_chart.js";
import { useResource } from "./poll.js";
import { h, html, useRef } from "./preact.js";
import { useRights } from "./rights.js";
import { href } from "./router.js";
import { table } from "./table.js";
import { card, loaded, nameLink, pageHeader, problemList, stateBadge, stats, tag, userText } from "./widgets.js";

/** @param {string | null} id */
function memberId(id) {
  return id ? html`<code>${userText(id)}</code>` : UNKNOWN;
}

/**
 * Links to the next record that the group will read.
 * @param {Group["partitions"][number]} row
 */
function committedOffset({ topic, partition, committed_offset: offset }) {
  if (offset === null) return UNKNOWN;
  return html`<a href=${href("topic", { name: topic, partition, from: "offset", offset })}>${offset}</a>`;
}

/** @param {Group} group */
function groupView(group) {
  const isShared = group.kind === "share";
  const offsets = table({
    label: "Offsets",
    rows: group.partitions,
    rowKey: (row) => `${row.topic}/${row.partition}`,
    empty: "The group has no offsets.",
    columns: [
      { title: "Topic", sort: (row) => row.topic, cell: (row) => nameLink("topic", row.topic) },
      { title: "Partition", number: (row) => row.partition, format: String },
      { title: "Lag", number: (row) => row.lag },
      { title: isShared ? "Start offset" : "Committed offset", numeric: true, cell: committedOffset },
      { title: "End offset", numeric: true, cell: (row) => row.end_offset ?? UNKNOWN },
      // The members of a share group share partitions.
      { title: isShared ? "One member" : "Member", sort: (row) => row.member, cell: (row) => memberId(row.member) },
    ],
  });
  const members = table({
    label: "Members",
    rows: group.members,
    rowKey: (member) => member.id,
    empty: "The group has no members.",
    columns: [
      { title: "Member", sort: (member) => member.id, cell: (member) => memberId(member.id) },
      { title: "Client", sort: (member) => member.client_id, cell: (member) => userText(member.client_id) },
      { title: "Instance", cell: (member) => memberId(member.instance_id) },
      { title: "Host", sort: (member) => member.host, cell: (member) => userText(member.host) },
      { title: "Partitions", number: (member) => member.partitions },
    ],
  });
  const rebalances = group.rebalances ?? [];
  return [
    problemList(group.problems),
    stats([
      ["Lag", count(group.lag)],
      ["Rate", rate(group.rate)],
      ["Members", count(group.members.length)],
      ["Coordinator", group.coordinator === null ? UNKNOWN : `Node ${group.coordinator}`],
    ]),
    card("Lag over time", h(LagChart, { history: group.history })),
    card("Offsets", offsets),
    card("Members", members),
    rebalances.length > 0 && card("Recent rebalances", html`<ul>${rebalances.map((line) => html`<li>${userText(line)}</li>`)}</ul>`),
  ];
}

/**
 * @param {Group} group
 * @param {(operation: string) => string | null} deny
 */
function groupButtons(group, deny) {
  return [
    h(ChangeButton, { label: "Reset offsets", denial: deny("Read"), dialog: (close) => h(ResetOffsetsDialog, { group, close }) }),
    h(ChangeButton, { label: "Delete offsets", denial: deny("Delete"), dialog: (close) => h(DeleteOffsetsDialog, { group, close }) }),
    h(ChangeButton, { label: "Delete", denial: deny("Delete"), dialog: (close) => h(DeleteGroupDialog, { group, close }) }),
  ];
}

/** @param {PageProps} props */
export function GroupPage({ parameters }) {
  const name = parameters.get("name") ?? "";
  const resource = useResource("group", { name });
  const group = resource.data;
  const deny = useRights("group", name);
  const badges = group && [stateBadge(group.state, group.problems), tag(GROUP_KINDS[group.kind])];
  // An open dialog stays when a sample fails, or the group is gone.
  const known = useRef(group);
  known.current = group ?? known.current;
  const actions = known.current && groupButtons(known.current, deny);
  return [pageHeader({ title: name, parent: ["groups", "Groups"], badges, actions }), loaded(resource, groupView)];
}
