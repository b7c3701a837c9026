// The nodes page: the cluster's health, each node with its disks, and the partition moves in progress.

/** @import { Cluster, ClusterNode, Disk, Move } from "./types.js" */
import { UNKNOWN, bytes, count, visible } from "./format.js";
import { useResource } from "./poll.js";
import { html } from "./preact.js";
import { table } from "./table.js";
import { badge, card, loaded, meter, nameLink, pageHeader, problemList, stateBadge, stats, tag, userText } from "./widgets.js";

const NEARLY_FULL = 0.9;

/** @param {Disk} disk */
function diskView({ path, error, total_bytes, usable_bytes, size_bytes }) {
  const used = total_bytes && usable_bytes !== null ? 1 - usable_bytes / total_bytes : null;
  return html`
    <div class="disk">
      <code>${userText(path)}</code>
      ${error && html`<div class="problem">${visible(error)}</div>`}
      ${used !== null && meter(`Space used on ${path}`, used, used >= NEARLY_FULL)}
      <div class="disk-figures">
        <span>${bytes(size_bytes)} of logs</span>
        ${used !== null && html`<span>${bytes(usable_bytes)} free of ${bytes(total_bytes)}</span>`}
      </div>
    </div>`;
}

/**
 * @param {ClusterNode} node
 * @param {number | null} controller
 */
function nodeCard(node, controller) {
  const body = html`
    <div class="card-body stack">
      <div class="actions">
        ${node.host && html`<code>${userText(`${node.host}:${node.port}`)}</code>`}
        ${node.is_broker && tag("Broker")}
        ${node.id === controller ? tag("Active controller") : node.is_voter && tag("Controller")}
        ${node.rack && tag(`Rack ${visible(node.rack)}`)}
      </div>
      ${node.problems.map((problem) => html`<div class="problem">${visible(problem)}</div>`)}
      ${node.is_broker && stats([["Leaders", count(node.leaders)], ["Replicas", count(node.replicas)]])}
      ${node.disks.map(diskView)}
    </div>`;
  return card(`Node ${node.id}`, body, stateBadge(node.state, node.problems));
}

/** @param {Move} move */
function moveProgress({ topic, partition, size_bytes, copied_bytes }) {
  return html`
    <div class="disk">
      ${size_bytes && copied_bytes !== null ? meter(`Progress of ${topic}-${partition}`, copied_bytes / size_bytes) : null}
      <span class="muted">${bytes(copied_bytes)} of ${bytes(size_bytes)}</span>
    </div>`;
}

/** @param {Move[]} moves */
function moveTable(moves) {
  const ids = (/** @type {number[]} */ list) => list.join(", ") || UNKNOWN;
  return table({
    label: "Moves",
    rows: moves,
    rowKey: (move) => `${move.topic}/${move.partition}`,
    empty: "No partitions are being moved.",
    columns: [
      { title: "Topic", cell: (move) => nameLink("topic", move.topic, { tab: "partitions" }), sort: (move) => move.topic },
      { title: "Partition", cell: (move) => move.partition },
      { title: "Replicas", cell: (move) => ids(move.replicas) },
      { title: "Adding", cell: (move) => ids(move.adding) },
      { title: "Removing", cell: (move) => ids(move.removing) },
      { title: "Copied", cell: moveProgress },
    ],
  });
}

/** @param {Cluster} cluster */
function clusterView(cluster) {
  const up = cluster.nodes.filter((node) => node.state === "up").length;
  // With KRaft, `controller` is any broker that forwards requests. Only the quorum names the active controller.
  const controller = cluster.quorum ? cluster.quorum.leader : null;
  return [
    problemList(cluster.problems),
    stats([
      ["Nodes up", `${up} of ${cluster.nodes.length}`, up < cluster.nodes.length],
      ["Partitions", count(cluster.partitions)],
      ["Under-replicated", count(cluster.under_replicated_partitions), Boolean(cluster.under_replicated_partitions)],
      ["Offline", count(cluster.offline_partitions), Boolean(cluster.offline_partitions)],
    ]),
    html`<div class="card-grid">${cluster.nodes.map((node) => nodeCard(node, controller))}</div>`,
    card("Moves in progress", moveTable(cluster.moves)),
  ];
}

export function NodesPage() {
  const cluster = useResource("nodes");
  const { data } = cluster;
  const healthy = data?.problems.length === 0 && data.nodes.every((node) => node.problems.length === 0);
  return [
    pageHeader({
      title: "Nodes",
      badges: data && (healthy ? badge("good", "Healthy") : badge("bad", "Unhealthy")),
      actions: data?.cluster_id && html`<span class="muted">Cluster <code>${data.cluster_id}</code></span>`,
    }),
    loaded(cluster, clusterView),
  ];
}
