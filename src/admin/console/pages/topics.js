// The list of topics.

/** @import { PageProps } from "./router.js" */
/** @import { TopicSummary } from "./types.js" */
import { bytes, count, matches, rate, total } from "./format.js";
import { ChangeButton } from "./forms.js";
import { useResource } from "./poll.js";
import { h, html } from "./preact.js";
import { table } from "./table.js";
import { CreateTopicDialog } from "./topic_dialogs.js";
import { badge, checkbox, loaded, nameLink, pageHeader, searchBox, stats, statusCell, tag } from "./widgets.js";

/** @param {{ problems: string[] }} topic */
export function topicBadge({ problems }) {
  return problems.length > 0 ? badge("bad", "Unhealthy") : badge("good", "Healthy");
}

/**
 * @param {TopicSummary[]} topics
 * @param {URLSearchParams} parameters
 */
function topicsView(topics, parameters) {
  const search = parameters.get("q") ?? "";
  // An internal topic with a problem is always listed.
  const listed = (/** @type {TopicSummary} */ topic) => !topic.internal || parameters.has("internal") || topic.problems.length > 0;
  const rows = topics.filter((topic) => listed(topic) && matches(topic.name, search));
  const unhealthy = rows.filter((topic) => topic.problems.length > 0).length;
  const list = table({
    label: "Topics",
    rows,
    rowKey: (topic) => topic.name,
    empty: search ? "No topic matches the search." : "There are no topics yet.",
    filter: search,
    columns: [
      { title: "Name", sort: (topic) => topic.name, cell: (topic) => [nameLink("topic", topic.name), topic.internal && tag("Internal")] },
      { title: "Status", sort: (topic) => -topic.problems.length, cell: (topic) => statusCell(topicBadge(topic), topic.problems) },
      { title: "Partitions", number: (topic) => topic.partitions },
      { title: "Replicas", number: (topic) => topic.replication_factor },
      { title: "Records", number: (topic) => topic.records },
      { title: "Size", number: (topic) => topic.size_bytes, format: bytes },
      { title: "Rate", number: (topic) => topic.rate, format: rate },
    ],
  });
  return [
    stats([
      ["Topics", count(rows.length)],
      ["Unhealthy", count(unhealthy), unhealthy > 0],
      ["Size", bytes(total(rows.map((topic) => topic.size_bytes)))],
      ["Rate", rate(total(rows.map((topic) => topic.rate)))],
    ]),
    html`<div class="card">${list}</div>`,
  ];
}

/** @param {PageProps} props */
export function TopicsPage({ parameters }) {
  const actions = [
    checkbox("Internal topics", parameters, "internal"),
    searchBox("Search topics", parameters),
    h(ChangeButton, { label: "New topic", primary: true, dialog: (close) => h(CreateTopicDialog, { close }) }),
  ];
  return [
    pageHeader({ title: "Topics", actions }),
    loaded(useResource("topics"), ({ topics }) => topicsView(topics, parameters)),
  ];
}
