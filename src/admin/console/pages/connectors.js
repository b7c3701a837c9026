// The list of connectors.

/** @import { PageProps } from "./router.js" */
/** @import { Column } from "./table.js" */
/** @import { ConnectorSummary, Status } from "./types.js" */
import { UNKNOWN, matches, stateName } from "./format.js";
import { useResource, useStatus } from "./poll.js";
import { html } from "./preact.js";
import { useConnectDenial } from "./rights.js";
import { href } from "./router.js";
import { table } from "./table.js";
import { loaded, nameLink, pageHeader, placeholder, searchBox, stateBadge, statusCell, userText } from "./widgets.js";

/**
 * A plug-in's class without its package.
 * @param {string | null} name
 */
export function shortClass(name) {
  return name ? name.slice(name.lastIndexOf(".") + 1) : UNKNOWN;
}

/**
 * @param {ConnectorSummary[]} connectors
 * @param {Status["connect"]} clusters
 * @param {string} search
 */
function connectorTable(connectors, clusters, search) {
  /** @type {Column<ConnectorSummary>[]} */
  const columns = [
    { title: "Name", sort: (row) => row.name, cell: (row) => nameLink("connector", row.name, { connect: row.connect }) },
    {
      title: "State",
      sort: (row) => (row.problems.length > 0 ? "" : row.state),
      cell: (row) => statusCell(stateBadge(row.state, row.problems), row.problems),
    },
    { title: "Type", sort: (row) => row.type, cell: (row) => stateName(row.type) },
    { title: "Plug-in", sort: (row) => shortClass(row.class), cell: (row) => userText(shortClass(row.class)) },
    {
      title: "Tasks",
      numeric: true,
      sort: (row) => row.tasks,
      cell: (row) => (row.failed_tasks > 0 ? `${row.failed_tasks} of ${row.tasks} failed` : row.tasks),
    },
  ];
  if (clusters.length > 1) {
    columns.push({ title: "Connect", sort: (row) => row.connect, cell: (row) => clusters.find(({ id }) => id === row.connect)?.url });
  }
  const none = clusters.every(({ state }) => state === "ok") ? "There are no connectors yet." : "No connectors are known.";
  return table({
    label: "Connectors",
    rows: connectors.filter((row) => matches(row.name, search)),
    rowKey: (row) => `${row.connect}/${row.name}`,
    empty: search ? "No connector matches the search." : none,
    filter: search,
    columns,
  });
}

/** @param {PageProps} props */
export function ConnectorsPage({ parameters }) {
  const status = useStatus();
  const denial = useConnectDenial();
  const resource = useResource("connectors");
  if (status.connect.length === 0) {
    const help = html`Start the console with <code>--connect URL</code> to see and manage connectors.`;
    return [pageHeader({ title: "Connectors" }), html`<div class="card">${placeholder("Connect is not configured.", help)}</div>`];
  }
  const create = !status.read_only && denial === null && html`<a class="button primary" href=${href("new-connector")}>New connector</a>`;
  const search = parameters.get("q") ?? "";
  return [
    pageHeader({ title: "Connectors", actions: [searchBox("Search connectors", parameters), create] }),
    loaded(resource, ({ connectors }) => html`<div class="card">${connectorTable(connectors, status.connect, search)}</div>`),
  ];
}
