// A layered layout for directed graphs (Sugiyama's method). It works on two axes: `along` the flow, and `across` it.
//
// Nodes lie in the even layers. Each edge has a waypoint in every layer that it crosses, and one of them is as large as its
// label, so labels never overlap. Connected components lie side by side.

const ORDERING_SWEEPS = 4;
const ALIGNING_SWEEPS = 40;

/** @typedef {{ along: number, across: number }} Point */
/**
 * @typedef {object} Sizes
 * @property {Point} node
 * @property {Point} label Its `along` is the distance between two layers of nodes.
 * @property {number} gap The distance between neighbours in a layer.
 */
/**
 * A node or a waypoint. `along` and `across` are its centre.
 * @typedef {{ layer: number, size: number, along: number, across: number, before: Box[], after: Box[] }} Box
 */
/**
 * @typedef {object} Layout
 * @property {Map<string, Point>} nodes The centres.
 * @property {{ points: Point[], label: Point }[]} edges In the order given. A line runs straight from each odd point to the next.
 * @property {Point} size
 */

/**
 * @param {number} size
 * @param {number} layer
 * @returns {Box}
 */
function makeBox(size, layer = 0) {
  return { layer, size, along: 0, across: 0, before: [], after: [] };
}

/**
 * @template K, V
 * @param {Map<K, V[]>} lists
 * @param {K} key
 * @param {V} value
 */
function append(lists, key, value) {
  const list = lists.get(key);
  if (list) list.push(value);
  else lists.set(key, [value]);
}

/**
 * Assigns layers by the longest path, ignoring the edges that close a cycle.
 * @param {Box[]} nodes
 * @param {[Box, Box][]} edges
 */
function assignLayers(nodes, edges) {
  /** @type {Map<Box, Box[]>} */
  const targets = new Map();
  for (const [from, to] of edges) append(targets, from, to);
  const hasInput = new Set(edges.map(([, to]) => to));
  const seen = new Set();
  /** @type {Box[]} */
  const postorder = [];
  const visit = (/** @type {Box} */ node) => {
    if (seen.has(node)) return;
    seen.add(node);
    targets.get(node)?.forEach(visit);
    postorder.push(node);
  };
  nodes.filter((node) => !hasInput.has(node)).forEach(visit);
  nodes.forEach(visit);

  // Only the edges that close a cycle point to a later node of the postorder.
  const position = new Map(postorder.map((node, index) => [node, index]));
  const forward = (/** @type {Box} */ node) =>
    (targets.get(node) ?? []).filter((to) => (position.get(to) ?? 0) < (position.get(node) ?? 0));
  for (const node of postorder.toReversed()) {
    for (const to of forward(node)) to.layer = Math.max(to.layer, node.layer + 2);
  }
  // Move each node up to its nearest target, which shortens the edges of side inputs.
  for (const node of postorder) {
    const layers = forward(node).map((to) => to.layer);
    if (layers.length > 0) node.layer = Math.min(...layers) - 2;
  }
}

/**
 * Links the ends of an edge through waypoints, and returns all its boxes by ascending layer.
 * @param {[Box, Box]} edge
 * @param {number} labelSize
 */
function addWaypoints([from, to], labelSize) {
  const [first, last] = from.layer < to.layer ? [from, to] : [to, from];
  const chain = [first];
  let previous = first;
  for (let layer = first.layer + 1; layer <= last.layer; layer++) {
    const box = layer === last.layer ? last : makeBox(previous === first ? labelSize : 0, layer);
    previous.after.push(box);
    box.before.push(previous);
    chain.push(box);
    previous = box;
  }
  return chain;
}

/**
 * Returns the layers of each connected component.
 * @param {Box[]} nodes
 */
function components(nodes) {
  const seen = new Set();
  return nodes.flatMap((start) => {
    if (seen.has(start)) return [];
    /** @type {Map<number, Box[]>} */
    const layers = new Map();
    const queue = [start];
    seen.add(start);
    for (const box of queue) {
      append(layers, box.layer, box);
      for (const neighbour of [...box.before, ...box.after]) {
        if (!seen.has(neighbour)) queue.push(neighbour);
        seen.add(neighbour);
      }
    }
    return [[...layers].sort(([left], [right]) => left - right).map(([, boxes]) => boxes)];
  });
}

/**
 * Moves a layer's boxes as near to `wanted` as their order and sizes allow (isotonic regression by pooling neighbours).
 * @param {Box[]} layer
 * @param {(box: Box) => number} wanted
 * @param {number} gap
 */
function spread(layer, wanted, gap) {
  /** @type {{ sum: number, members: { box: Box, offset: number }[] }[]} */
  const pools = [];
  let end = 0;
  for (const box of layer) {
    const offset = end + box.size / 2;
    end += box.size + gap;
    let pool = { sum: wanted(box) - offset, members: [{ box, offset }] };
    for (let last; (last = pools.at(-1)) && last.sum / last.members.length > pool.sum / pool.members.length; pools.pop()) {
      pool = { sum: last.sum + pool.sum, members: last.members.concat(pool.members) };
    }
    pools.push(pool);
  }
  for (const { sum, members } of pools) {
    for (const { box, offset } of members) box.across = sum / members.length + offset;
  }
}

/**
 * Orders each layer to reduce crossings, then straightens the edges. Both move a box to the mean of its neighbours.
 * @param {Box[][]} layers
 * @param {number} gap
 */
function arrange(layers, gap) {
  for (const layer of layers) spread(layer, () => 0, gap);
  for (let sweep = 0; sweep < ORDERING_SWEEPS + ALIGNING_SWEEPS; sweep++) {
    const downstream = sweep % 2 === 0;
    const ordering = sweep < ORDERING_SWEEPS;
    for (const layer of downstream ? layers : layers.toReversed()) {
      const means = new Map(
        layer.map((box) => {
          const neighbours = ordering ? (downstream ? box.before : box.after) : [...box.before, ...box.after];
          return [box, neighbours.length > 0 ? neighbours.reduce((sum, other) => sum + other.across, 0) / neighbours.length : box.across];
        }),
      );
      const wanted = (/** @type {Box} */ box) => means.get(box) ?? 0;
      if (ordering) layer.sort((left, right) => wanted(left) - wanted(right));
      spread(layer, wanted, gap);
    }
  }
}

/**
 * The point where an edge meets a node. The edges of one side fan out, so that their arrowheads stay apart.
 * @param {Box} node
 * @param {Box} waypoint
 * @param {Point} nodeSize
 * @returns {Point}
 */
function port(node, waypoint, nodeSize) {
  const direction = Math.sign(waypoint.layer - node.layer);
  const siblings = direction > 0 ? node.after : node.before;
  const index = siblings.filter((other) => other.across < waypoint.across).length;
  const step = Math.min(nodeSize.across / 4, (nodeSize.across - 16) / siblings.length);
  return { along: node.along + (direction * nodeSize.along) / 2, across: node.across + (index - (siblings.length - 1) / 2) * step };
}

/**
 * @param {string[]} ids
 * @param {{ from: string, to: string }[]} edges Each joins two different nodes of `ids`.
 * @param {Sizes} sizes
 * @returns {Layout}
 */
export function layOut(ids, edges, sizes) {
  const nodes = new Map(ids.map((id) => [id, makeBox(sizes.node.across)]));
  const ends = edges.map(({ from, to }) => {
    const [source, target] = [nodes.get(from), nodes.get(to)];
    if (!source || !target || source === target) throw new Error(`The edge from ${from} to ${to} can't be drawn.`);
    return /** @type {[Box, Box]} */ ([source, target]);
  });
  assignLayers([...nodes.values()], ends);
  const chains = ends.map((edge) => ({ from: edge[0], boxes: addWaypoints(edge, sizes.label.across) }));

  const size = { along: 0, across: 0 };
  for (const layers of components([...nodes.values()])) {
    arrange(layers, sizes.gap);
    const top = layers.flat().reduce((least, box) => Math.min(least, box.across - box.size / 2), Infinity);
    const shift = (size.across > 0 ? size.across + 2 * sizes.gap : 0) - top;
    layers.forEach((layer, index) => {
      for (const box of layer) {
        box.across += shift;
        box.along = (index * (sizes.node.along + sizes.label.along) + sizes.node.along) / 2;
        size.along = Math.max(size.along, box.along + sizes.node.along / 2);
        size.across = Math.max(size.across, box.across + box.size / 2);
      }
    });
  }

  const routes = chains.map(({ from, boxes }) => {
    const at = (/** @type {number} */ index) => /** @type {Box} */ (boxes.at(index));
    // An edge passes a layer of nodes in a straight line, and so can't cut a node's corner.
    const waypoints = boxes.slice(1, -1).flatMap(({ layer, along, across }) => {
      const half = layer % 2 === 0 ? sizes.node.along / 2 : 0;
      return [{ along: along - half, across }, { along: along + half, across }];
    });
    const points = [port(at(0), at(1), sizes.node), ...waypoints, port(at(-1), at(-2), sizes.node)];
    return { points: at(0) === from ? points : points.reverse(), label: at(1) };
  });
  return { nodes, edges: routes, size };
}
