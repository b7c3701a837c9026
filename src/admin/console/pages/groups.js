// The list of groups.

/** @import { PageProps } from "./router.js" */
/** @import { GroupSummary } from "./types.js" */
import { matches, rate } from "./format.js";
import { useResource } from "./poll.js";
import { html } from "./preact.js";
import { table } from "./table.js";
import { loaded, nameLink, pageHeader, searchBox, stateBadge, statusCell } from "./widgets.js";

export const GROUP_KINDS = { group: "Consumers", share: "Share group", streams: "Streams", sink: "Sink connector", other: "Other" };

/**
 * @param {GroupSummary[]} groups
 * @param {string} search
 */
function groupTable(groups, search) {
  return table({
    label: "Groups",
    rows: groups.filter((group) => matches(group.name, search)),
    rowKey: (group) => group.name,
    empty: search ? "No group matches the search." : "There are no groups yet.",
    filter: search,
    columns: [
      { title: "Name", sort: (group) => group.name, cell: (group) => nameLink("group", group.name) },
      {
        title: "State",
        sort: (group) => (group.problems.length > 0 ? "" : group.state),
        cell: (group) => statusCell(stateBadge(group.state, group.problems), group.problems),
      },
      { title: "Lag", number: (group) => group.lag },
      { title: "Rate", number: (group) => group.rate, format: rate },
      { title: "Members", number: (group) => group.members },
      { title: "Topics", number: (group) => group.topics },
      { title: "Kind", sort: (group) => group.kind, cell: (group) => GROUP_KINDS[group.kind] },
    ],
  });
}

/** @param {PageProps} props */
export function GroupsPage({ parameters }) {
  return [
    pageHeader({ title: "Groups", actions: searchBox("Search groups", parameters) }),
    loaded(useResource("groups"), ({ groups }) => html`<div class="card">${groupTable(groups, parameters.get("q") ?? "")}</div>`),
  ];
}
