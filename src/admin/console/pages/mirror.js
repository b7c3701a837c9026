// The mirror page: the topics that `moldau mirror --keep-offsets` copies into this cluster, and their lag.

/** @import { Mirror } from "./types.js" */
import { UNKNOWN, count, visible } from "./format.js";
import { useResource } from "./poll.js";
import { table } from "./table.js";
import { badge, card, loaded, nameLink, pageHeader, placeholder, problemList, stats } from "./widgets.js";

// Each request reads the mirror's whole state.
const INTERVAL_MS = 10_000;

/** @param {number | null} ms */
function timeOf(ms) {
  return ms === null ? "never" : new Date(ms).toLocaleString();
}

/** @param {Mirror} mirror */
function mirrorView({ sources, topics, problems }) {
  if (sources.length === 0) return placeholder("This cluster is no mirror.");
  const rows = table({
    label: "Mirrored topics",
    rows: topics,
    rowKey: (topic) => topic.name,
    empty: "No topic is mirrored yet.",
    columns: [
      { title: "Topic", cell: (topic) => nameLink("topic", topic.name), sort: (topic) => topic.name },
      { title: "State", cell: (topic) => badge(["mirroring", "promoted"].includes(topic.state) ? "good" : "bad", topic.state) },
      { title: "Lag", cell: (topic) => count(topic.lag), sort: (topic) => topic.lag },
      { title: "Complete until", cell: (topic) => (topic.state === "promoted" ? UNKNOWN : timeOf(topic.caught_up_ms)) },
    ],
  });
  return [
    problemList(problems),
    ...sources.map((source) =>
      stats([
        ["Source cluster", visible(source.cluster)],
        ["Last report", source.promoted ? "promoted" : timeOf(source.reported_ms)],
        ["Groups' offsets", timeOf(source.offsets_ms)],
      ]),
    ),
    card("Topics", rows),
  ];
}

export function MirrorPage() {
  return [pageHeader({ title: "Mirror" }), loaded(useResource("mirror", {}, { intervalMs: INTERVAL_MS }), mirrorView)];
}
