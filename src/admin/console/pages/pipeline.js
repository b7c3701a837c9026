// The pipeline page: problems, the graph, and the graph's edges as a table.

/** @import { PageProps } from "./router.js" */
/** @import { GraphEdge, NodeReference, Pipeline } from "./types.js" */
import { count, plural, rate } from "./format.js";
import { Graph, KIND_NAMES, nodeHref } from "./graph.js";
import { useResource, useStatus } from "./poll.js";
import { h, html } from "./preact.js";
import { href } from "./router.js";
import { table } from "./table.js";
import { badge, card, checkbox, loaded, pageHeader, placeholder, problemList, searchBox, userText, withRecordLinks } from "./widgets.js";

const MAX_DRAWN_EDGES = 400;

/** @param {NodeReference} node */
export function nodeLink(node) {
  return html`<a class="name" href=${nodeHref(node)}>${userText(node.name)}</a>`;
}

/**
 * The edges to draw, in their order. If there are too many, those with trouble are preferred.
 * @param {GraphEdge[]} edges
 */
function edgesToDraw(edges) {
  const kept = new Set(edges.toSorted((left, right) => Number(right.trouble) - Number(left.trouble)).slice(0, MAX_DRAWN_EDGES));
  return edges.filter((edge) => kept.has(edge));
}

/**
 * Leaves out the healthy changelogs that only a Streams application writes and nobody reads: they would crowd out the flow.
 * @param {Pipeline} pipeline
 * @returns {Pipeline}
 */
export function withoutChangelogs(pipeline) {
  const applications = new Set(pipeline.nodes.filter((node) => node.kind === "streams").map((node) => node.id));
  const written = new Set(pipeline.edges.filter((edge) => applications.has(edge.from) && !edge.trouble).map((edge) => edge.to));
  const read = new Set(pipeline.edges.map((edge) => edge.from));
  const nodes = pipeline.nodes.filter(
    ({ id, name, problems }) => !name.endsWith("-changelog") || problems.length > 0 || !written.has(id) || read.has(id),
  );
  const kept = new Set(nodes.map((node) => node.id));
  return { ...pipeline, nodes, edges: pipeline.edges.filter((edge) => kept.has(edge.to)) };
}

/** @param {GraphEdge} edge */
function edgeBadge(edge) {
  if (edge.kind === "dead_letters") return badge(edge.trouble ? "bad" : "neutral", "Dead letters");
  if (edge.trouble) return badge("bad", "Trouble");
  if (edge.rate === null) return badge("neutral", "No rate");
  return edge.rate > 0 ? badge("good", "Flowing") : badge("neutral", "Idle");
}

/**
 * @param {Pipeline} pipeline
 * @param {string} search
 */
function flowTable({ nodes, edges }, search) {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  /**
   * @param {string} title
   * @param {"from" | "to"} end
   */
  const endColumn = (title, end) => ({
    title,
    sort: (/** @type {GraphEdge} */ edge) => byId.get(edge[end])?.name ?? null,
    cell: (/** @type {GraphEdge} */ edge) => {
      const node = byId.get(edge[end]);
      return node && html`${nodeLink(node)} <span class="muted">${KIND_NAMES[node.kind]}</span>`;
    },
  });
  return table({
    label: "Flows",
    rows: edges,
    rowKey: (edge) => JSON.stringify([edge.from, edge.to, edge.kind]),
    empty: "No flows.",
    filter: search,
    columns: [
      endColumn("From", "from"),
      endColumn("To", "to"),
      { title: "Status", cell: edgeBadge, sort: (edge) => Number(!edge.trouble) },
      { title: "Rate", number: (edge) => edge.rate, format: rate },
      { title: "Lag", number: (edge) => edge.lag },
    ],
  });
}

/**
 * @param {Pipeline} pipeline
 * @param {string} search
 * @param {boolean} hasConnect
 */
function pipelineView(pipeline, search, hasConnect) {
  const { nodes, edges, omitted_nodes, idle_topics } = pipeline;
  const drawn = edgesToDraw(edges);
  // A node whose edges were all left out must not look unconnected.
  const ends = (/** @type {GraphEdge[]} */ list) => new Set(list.flatMap((edge) => [edge.from, edge.to]));
  const [linked, drawnLinked] = [ends(edges), ends(drawn)];
  const shown = nodes.filter((node) => drawnLinked.has(node.id) || !linked.has(node.id));
  const hidden = omitted_nodes + nodes.length - shown.length;
  const unknown = nodes.filter((node) => node.kind === "view" && !edges.some((edge) => edge.to === node.id));
  const notes = [
    !search && hidden === 0 && unknown.length > 0 &&
      `The inputs of ${plural(unknown.length, "view")} are unknown. They appear once a view has started, if you may read its state topic.`,
    hidden > 0 && `The graph leaves out ${plural(hidden, "node")}; search to see them.`,
    drawn.length < edges.length && `It draws ${count(drawn.length)} of ${plural(edges.length, "flow")}; the table lists them all.`,
    idle_topics > 0 && html`<a href=${href("topics")}>${plural(idle_topics, "idle topic")} not shown</a>`,
    !hasConnect && html`Connectors appear with the option <code>--connect</code>.`,
  ].filter(Boolean);
  const empty = search
    ? placeholder("Nothing matches the search.")
    : placeholder("No records are flowing yet.", "Topics appear here when they receive records or have a consumer group.");
  return [
    problemList(nodes.flatMap((node) => node.problems.map((problem) => html`${nodeLink(node)}: ${withRecordLinks(problem)}`))),
    html`
      <div class="card">
        ${shown.length > 0 ? h(Graph, { nodes: shown, edges: drawn }) : empty}
        ${notes.length > 0 && html`<div class="card-footer">${notes.map((note) => html`<span>${note}</span>`)}</div>`}
      </div>`,
    edges.length > 0 && card("Flows", flowTable(pipeline, search)),
  ];
}

/** @param {PageProps} props */
export function PipelinePage({ parameters }) {
  const search = parameters.get("q") ?? "";
  const hasConnect = useStatus().connect.length > 0;
  const pipeline = useResource("pipeline", { q: search || null });
  const hasChangelogs = !search && pipeline.data?.nodes.some((node) => node.name.endsWith("-changelog"));
  const toggle = hasChangelogs && checkbox("Changelogs", parameters, "changelogs");
  return [
    pageHeader({ title: "Pipeline", actions: [toggle, searchBox("Search the pipeline", parameters)] }),
    loaded(pipeline, (data) => pipelineView(search || parameters.has("changelogs") ? data : withoutChangelogs(data), search, hasConnect)),
  ];
}
