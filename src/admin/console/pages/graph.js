// Draws the pipeline: nodes are links, which lie above an SVG of the edges. It flows to the right, or down on a narrow screen.

/** @import { Point, Sizes } from "./graph_layout.js" */
/** @import { GraphEdge, GraphNode, NodeReference } from "./types.js" */
import { rate, shortCount, stateName, visible } from "./format.js";
import { layOut } from "./graph_layout.js";
import { html, useMemo } from "./preact.js";
import { href } from "./router.js";
import { useWidth } from "./use_width.js";

const NARROW_WIDTH = 640;
const MIN_SCALE = 0.75;
const KEPT_NAME_END = 11;
// An estimate of a name's width, and the widest node, in pixels.
const CHARACTER_WIDTH = 8.5;
const MAX_NODE_WIDTH = 520;
/** @type {Sizes} */
const RIGHTWARD = { node: { along: 160, across: 72 }, label: { along: 104, across: 44 }, gap: 18 };
/** @type {Sizes} */
const DOWNWARD = { node: { along: 72, across: 156 }, label: { along: 92, across: 76 }, gap: 12 };

export const KIND_NAMES = {
  source: "Source", sink: "Sink", view: "View", topic: "Topic", streams: "Streams", group: "Group", service: "Service",
};

/** @param {NodeReference} node */
export function nodeHref({ kind, name, connect }) {
  if (kind === "topic") return href("topic", { name });
  if (kind === "service") return href("clients");
  return ["source", "sink", "view"].includes(kind) ? href("connector", { name, connect }) : href("group", { name });
}

/**
 * A long name is shortened in the middle, because related names mostly differ at the end.
 * @param {string} name
 */
function nodeName(name) {
  const characters = [...visible(name)];
  const [head, tail] = [characters.slice(0, -KEPT_NAME_END), characters.slice(-KEPT_NAME_END)];
  return html`<strong><span>${head.join("")}</span><span>${tail.join("")}</span></strong>`;
}

/**
 * @param {GraphNode} node
 * @param {Record<string, string>} style
 */
function nodeBox(node, style = {}) {
  const [problem] = node.problems;
  const detail = problem ?? (node.kind === "topic" && node.state !== "missing" ? rate(node.rate) : stateName(node.state));
  return html`
    <a key=${node.id} class="graph-node ${node.kind} ${problem ? "trouble" : ""}" href=${nodeHref(node)} style=${style}
       title=${visible([node.name, ...node.problems].join("\n"))}>
      <span class="kind">${KIND_NAMES[node.kind]}</span>
      ${nodeName(node.name)}
      <span class="detail">${visible(detail)}</span>
    </a>`;
}

/**
 * @param {GraphEdge} edge
 * @param {Record<string, string>} style
 */
function edgeLabel(edge, style) {
  const note = edge.kind === "dead_letters" ? "dead letters" : edge.trouble && "trouble";
  return html`
    <div class="graph-label ${edge.trouble ? "trouble" : ""}" style=${style} aria-hidden="true">
      <b>${rate(edge.rate)}</b>
      ${edge.kind === "reads" && html`<span>lag ${shortCount(edge.lag)}</span>`}
      ${note && html`<span>${note}</span>`}
    </div>`;
}

/**
 * @param {Point[]} points
 * @param {(point: Point) => [number, number]} toScreen
 */
function pathThrough(points, toScreen) {
  const text = (/** @type {Point} */ point) => toScreen(point).map((value) => value.toFixed(1)).join(" ");
  const steps = points.map((point, index) => {
    const previous = points[index - 1];
    if (!previous) return `M${text(point)}`;
    if (index % 2 === 0) return `L${text(point)}`;
    const along = (previous.along + point.along) / 2;
    return `C${text({ along, across: previous.across })} ${text({ along, across: point.across })} ${text(point)}`;
  });
  return steps.join("");
}

/**
 * @param {string} id
 * @param {string} className
 */
function arrowhead(id, className) {
  return html`
    <marker id=${id} class=${className} viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8"
            markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0L8 4L0 8z" /></marker>`;
}

/**
 * Widens the nodes for their names, as far as there is room.
 * @param {GraphNode[]} nodes
 * @param {GraphEdge[]} edges
 * @param {boolean} downward
 * @param {number} available
 */
function layOutToFit(nodes, edges, downward, available) {
  const ids = nodes.map((node) => node.id).sort();
  const sizes = downward ? DOWNWARD : RIGHTWARD;
  const layout = layOut(ids, edges, sizes);
  const columns = new Set([...layout.nodes.values()].map((centre) => centre.along)).size;
  const wanted = Math.min(MAX_NODE_WIDTH, CHARACTER_WIDTH * (4 + Math.max(0, ...nodes.map((node) => node.name.length))));
  const along = Math.floor(Math.min(wanted, sizes.node.along + (available - 2 - layout.size.along) / columns));
  if (downward || !(along > sizes.node.along)) return { layout, sizes };
  const wider = { ...sizes, node: { ...sizes.node, along } };
  return { layout: layOut(ids, edges, wider), sizes: wider };
}

/** @param {{ nodes: GraphNode[], edges: GraphEdge[] }} props */
export function Graph({ nodes, edges }) {
  const { ref, width: available } = useWidth();
  const downward = available < NARROW_WIDTH;
  const linkedIds = new Set(edges.flatMap((edge) => [edge.from, edge.to]));
  const linked = nodes.filter((node) => linkedIds.has(node.id));
  const unlinked = nodes.filter((node) => !linkedIds.has(node.id));

  // New figures alone don't move anything.
  const shape = JSON.stringify(edges.map((edge) => [edge.from, edge.to]));
  const { layout, sizes } = useMemo(() => layOutToFit(linked, edges, downward, available), [shape, available]);

  /** @type {(point: Point) => [number, number]} */
  const toScreen = ({ along, across }) => (downward ? [across, along] : [along, across]);
  const [width, height] = toScreen(layout.size);
  const [nodeWidth, nodeHeight] = toScreen(sizes.node);
  const scale = Math.min(1, Math.max(MIN_SCALE, (available - 1) / width));
  const px = (/** @type {number} */ value) => `${Math.round(value)}px`;
  const centredAt = (/** @type {Point} */ point) => ({ left: px(toScreen(point)[0]), top: px(toScreen(point)[1]) });

  const routed = layout.edges.flatMap((route, index) => (edges[index] ? [{ ...route, edge: edges[index] }] : []));
  const lines = routed.map(({ edge, points }) => html`
    <path class="graph-edge ${edge.trouble ? "trouble" : ""} ${edge.rate ? "" : "idle"}" d=${pathThrough(points, toScreen)}
          marker-end="url(#${edge.trouble ? "trouble-arrow" : "arrow"})" />`);
  // The Tab key follows the flow.
  const boxes = linked
    .map((node) => ({ node, centre: layout.nodes.get(node.id) ?? { along: 0, across: 0 } }))
    .sort((left, right) => left.centre.along - right.centre.along || left.centre.across - right.centre.across)
    .map(({ node, centre }) => nodeBox(node, { ...centredAt(centre), width: px(nodeWidth), height: px(nodeHeight) }));

  return html`
    <div class="graph" role="group" aria-label="Pipeline graph">
      <div ref=${ref} class="graph-viewport">
        ${available > 0 && linked.length > 0 && html`
          <div class="graph-frame" style=${{ width: px(width * scale), height: px(height * scale) }}>
            <div class="graph-canvas" style=${{ transform: `scale(${scale})` }}>
              <svg width=${width} height=${height} aria-hidden="true">
                <defs>${arrowhead("arrow", "")}${arrowhead("trouble-arrow", "trouble")}</defs>
                ${lines}
              </svg>
              <div>${routed.map(({ edge, label }) => edgeLabel(edge, centredAt(label)))}</div>
              <div>${boxes}</div>
            </div>
          </div>`}
      </div>
      ${unlinked.length > 0 && html`
        <div class="graph-unlinked"><h2>Without connections</h2><div>${unlinked.map((node) => nodeBox(node))}</div></div>`}
    </div>`;
}
