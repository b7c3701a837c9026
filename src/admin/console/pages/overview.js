// The start page: health, the worst lags, the busiest topics, and the graph of a chosen part of the pipeline.

/** @import { PageProps } from "./router.js" */
/** @import { Overview } from "./types.js" */
import { userNotice } from "./clients.js";
import { count, plural, rate } from "./format.js";
import { Graph } from "./graph.js";
import { nodeLink, withoutChangelogs } from "./pipeline.js";
import { useResource } from "./poll.js";
import { h, html, useRef } from "./preact.js";
import { href, setParameters } from "./router.js";
import { table } from "./table.js";
import { badge, card, loaded, nameLink, notice, pageHeader, placeholder, problemList, searchBox, stats, userText, withRecordLinks } from "./widgets.js";

// A pipeline up to this size is drawn whole, and a part is cut to it.
const MAX_NODES = 20;

/**
 * @param {{ id: string, name: string }} node
 * @param {string | null} focus
 */
function flowButton({ id, name }, focus) {
  const show = () => {
    setParameters({ focus: id, q: "" });
    document.querySelector(".flow")?.scrollIntoView({ block: "nearest" });
  };
  return html`<button type="button" class="link" aria-label="Show the flow of ${name}" aria-pressed=${id === focus} onClick=${show}>Flow</button>`;
}

/**
 * @param {Overview} overview
 * @param {string | null} focus
 */
function lagCard({ lags, lagging, unknown_lags }, focus) {
  const list = table({
    label: "Worst lags",
    rows: lags,
    rowKey: (row) => JSON.stringify([row.reader.id, row.topic]),
    empty: "No reader is behind.",
    columns: [
      { title: "Reader and topic", cell: (row) => [nodeLink(row.reader), html`<div class="muted name">${userText(row.topic)}</div>`] },
      { title: "Lag", numeric: true, cell: (row) => (row.lag === null ? "unknown" : count(row.lag)) },
      { title: "Reads", numeric: true, cell: (row) => rate(row.rate) },
      { title: "Graph", numeric: true, cell: (row) => flowButton(row.reader, focus) },
    ],
  });
  const summary = [lagging > unknown_lags && `${count(lagging - unknown_lags)} behind`, unknown_lags > 0 && `${count(unknown_lags)} unknown`];
  return card("Worst lags", list, html`<a href=${href("groups")}>${summary.filter(Boolean).join(", ") || "All groups"}</a>`);
}

/**
 * @param {Overview} overview
 * @param {string | null} focus
 */
function topicCard({ busiest, topics }, focus) {
  const list = table({
    label: "Busiest topics",
    rows: busiest,
    rowKey: (row) => row.name,
    empty: "There are no topics yet.",
    columns: [
      { title: "Topic", cell: (row) => nameLink("topic", row.name) },
      { title: "Rate", numeric: true, cell: (row) => rate(row.rate) },
      { title: "Records", numeric: true, cell: (row) => count(row.records) },
      { title: "Graph", numeric: true, cell: (row) => flowButton(row, focus) },
    ],
  });
  return card("Busiest topics", list, html`<a href=${href("topics")}>${plural(topics, "topic")}</a>`);
}

/** @param {PageProps & { focus: string | null }} props */
function Flow({ parameters, focus }) {
  const search = parameters.get("q") || null;
  const resource = useResource("pipeline", { q: search, focus, limit: MAX_NODES });
  const chosen = resource.data?.nodes.find((node) => node.id === focus);
  const body = loaded(resource, (data) => {
    const { nodes, edges, omitted_nodes } = search || focus?.endsWith("-changelog") ? data : withoutChangelogs(data);
    return html`
      <div>
        ${nodes.length > 0 ? h(Graph, { nodes, edges }) : placeholder(search || focus ? "Nothing matches." : "No records are flowing yet.")}
        <div class="card-footer">
          <span>${chosen ? ["Upstream and downstream of ", userText(chosen.name), ". "] : !search && !focus && "The whole pipeline. "}
            ${omitted_nodes > 0 && `${plural(omitted_nodes, "more node")} not shown.`}</span>
          <a href=${href("pipeline", { q: search ?? chosen?.name })}>Open in the pipeline</a>
        </div>
      </div>`;
  }, false);
  const reset = parameters.has("focus") && html`<button type="button" onClick=${() => setParameters({ focus: "" })}>Reset</button>`;
  return html`<div class="flow">${card("Flow", body, html`<div class="actions">${reset}${searchBox("Find a flow", parameters)}</div>`)}</div>`;
}

/**
 * A large cluster's graph begins with its worst lag, or else its busiest topic.
 * @param {Overview} overview
 */
function defaultFocus({ graph_nodes, lags, busiest }) {
  return graph_nodes > MAX_NODES ? (lags[0]?.reader.id ?? busiest[0]?.id ?? null) : null;
}

/**
 * @param {Overview} overview
 * @param {URLSearchParams} parameters
 * @param {string | null} focus
 */
function overviewView(overview, parameters, focus) {
  const { nodes, nodes_up, partitions, problems, omitted_problems } = overview;
  const unhealthy = overview.offline_partitions + overview.under_replicated_partitions;
  return [
    problemList([
      ...problems.map(({ text, node }) => (node ? html`${nodeLink(node)}: ${withRecordLinks(text)}` : text)),
      ...(omitted_problems > 0 ? [`${plural(omitted_problems, "further problem")}: see the topics, groups and connectors.`] : []),
    ]),
    userNotice(overview.user_findings),
    notice("warning", "Early warnings", overview.risks),
    stats([
      ["Nodes up", `${nodes_up} of ${nodes}`, nodes_up < nodes],
      ["Partitions in sync", `${count(partitions - unhealthy)} of ${count(partitions)}`, unhealthy > 0],
      ["Topics", count(overview.topics)],
      ["Records in", rate(overview.rate)],
    ]),
    html`<div key="lists" class="overview-lists">${lagCard(overview, focus)}${topicCard(overview, focus)}</div>`,
    h(Flow, { key: "flow", parameters, focus }),
  ];
}

/** @param {PageProps} props */
export function OverviewPage({ parameters }) {
  const overview = useResource("overview");
  const { data } = overview;
  // The graph stays with its first choice while the ranking changes.
  const first = useRef(/** @type {string | null} */ (null));
  first.current ??= data && defaultFocus(data);
  const focus = parameters.get("q") ? null : (parameters.get("focus") ?? first.current);
  const isComplete = data?.warnings.length === 0;
  const calm = data?.user_findings.length ? badge("warning", "Check users") : isComplete && badge("good", "Healthy");
  const health = data && (data.problems.length > 0 ? badge("bad", "Needs attention") : calm);
  return [pageHeader({ title: "Overview", badges: health }), loaded(overview, (loadedData) => overviewView(loadedData, parameters, focus))];
}
