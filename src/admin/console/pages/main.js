// The frame around all pages: navigation, banners, and the page that the address names.

/** @import { Content } from "./preact.js" */
/** @import { PageProps, Route } from "./router.js" */
/** @import { LoginMethods, Status } from "./types.js" */
import { AccessPage } from "./access.js";
import { banners } from "./banners.js";
import { ClientsPage } from "./clients.js";
import { ConnectorPage } from "./connector.js";
import { EditConnectorPage, NewConnectorPage } from "./connector_editor.js";
import { ConnectorsPage } from "./connectors.js";
import { clock } from "./format.js";
import { GroupPage } from "./group.js";
import { GroupsPage } from "./groups.js";
import { LoginPage, clusterChoice, userMenu } from "./login.js";
import { MirrorPage } from "./mirror.js";
import { NodesPage } from "./nodes.js";
import { OverviewPage } from "./overview.js";
import { PipelinePage } from "./pipeline.js";
import { StatusContext, pollInterval, useResource } from "./poll.js";
import { h, html, render, useErrorBoundary, useLayoutEffect, useRef } from "./preact.js";
import { href, useRoute } from "./router.js";
import { SchemasPage, SubjectPage } from "./schemas.js";
import { SqlPage } from "./sql.js";
import { TopicPage } from "./topic.js";
import { TopicsPage } from "./topics.js";
import { errorMessage, pageHeader, placeholder, tag } from "./widgets.js";

const STATUS_TIMEOUT_MS = 10_000;
const SECTIONS = ["Overview", "Pipeline", "Nodes", "Topics", "SQL", "Groups", "Clients", "Connectors", "Schemas", "Access", "Mirror"];

/** @type {Map<string, { section: string, view: (props: PageProps) => Content }>} */
const PAGES = new Map([
  ["overview", { section: "Overview", view: OverviewPage }],
  ["pipeline", { section: "Pipeline", view: PipelinePage }],
  ["nodes", { section: "Nodes", view: NodesPage }],
  ["topics", { section: "Topics", view: TopicsPage }],
  ["topic", { section: "Topics", view: TopicPage }],
  ["sql", { section: "SQL", view: SqlPage }],
  ["groups", { section: "Groups", view: GroupsPage }],
  ["group", { section: "Groups", view: GroupPage }],
  ["clients", { section: "Clients", view: ClientsPage }],
  ["connectors", { section: "Connectors", view: ConnectorsPage }],
  ["connector", { section: "Connectors", view: ConnectorPage }],
  ["new-connector", { section: "Connectors", view: NewConnectorPage }],
  ["edit-connector", { section: "Connectors", view: EditConnectorPage }],
  ["schemas", { section: "Schemas", view: SchemasPage }],
  ["subject", { section: "Schemas", view: SubjectPage }],
  ["access", { section: "Access", view: AccessPage }],
  ["mirror", { section: "Mirror", view: MirrorPage }],
]);

function focusHeading() {
  document.querySelector("h1")?.focus({ preventScroll: true });
}

/** @param {{ route: Route }} props */
function Page({ route: { page, parameters } }) {
  const [failure] = useErrorBoundary(reportError);
  const found = PAGES.get(page);
  useLayoutEffect(() => {
    document.title = [parameters.get("name"), found?.section, "moldau console"].filter(Boolean).join(" · ");
  }, []);
  if (failure) return [pageHeader({ title: "This page failed" }), errorMessage(String(failure))];
  if (!found) return [pageHeader({ title: "Not found" }), placeholder("There is no such page.")];
  return h(found.view, { parameters });
}

/**
 * @param {string | undefined} current
 * @param {Status | null} status
 * @param {boolean} live
 * @param {LoginMethods | null} methods
 */
function topBar(current, status, live, methods) {
  const link = (/** @type {string} */ section) =>
    html`<a href=${href(section.toLowerCase())} aria-current=${section === current ? "page" : null}>${section}</a>`;
  const sampledMs = status?.cluster.sampled_ms;
  const servers = status?.cluster.bootstrap.split(",") ?? [];
  const label = servers.length > 1 ? `${servers[0]} +${servers.length - 1}` : servers[0];
  const title = [...servers, sampledMs && `Last sample at ${clock(sampledMs)}`].filter(Boolean).join("\n");
  return html`
    <header class="top-bar">
      <button type="button" class="skip" onClick=${focusHeading}>Skip to the content</button>
      <a class="brand" href=${href("overview")}><img src="icon.svg" alt="" />moldau</a>
      <nav class="tabs" aria-label="Sections">${SECTIONS.map(link)}</nav>
      <div class="cluster">
        ${clusterChoice(methods, current?.toLowerCase())}
        ${status?.read_only && tag("Read-only")}
        ${status && html`<span class="connection ${live ? "live" : ""}" title=${title}>${label}</span>`}
        ${status?.user && userMenu(status.user)}
      </div>
    </header>`;
}

function App() {
  const route = useRoute();
  // The last status outlives an outage, so that a half-filled form does too.
  const lastStatus = useRef(/** @type {Status | null} */ (null));
  const { data, error } = useResource("status", {}, { intervalMs: pollInterval(lastStatus.current), timeoutMs: STATUS_TIMEOUT_MS });
  const status = (lastStatus.current = data ?? lastStatus.current);

  // A page keeps its state while only its filters or its tab change.
  const key = JSON.stringify([route.page, route.parameters.get("name"), route.parameters.get("connect")]);
  useLayoutEffect(() => {
    if (!status) return;
    scrollTo(0, 0);
    focusHeading();
  }, [key]);

  const methods = useResource("login", {}, { once: true });
  const needsLogin = error?.code === "login";
  useLayoutEffect(() => void ((methods.error || (needsLogin && !methods.data)) && methods.reload()), [needsLogin, data === null]);
  if (needsLogin && methods.data && (methods.data.password || methods.data.oidc)) return h(LoginPage, { methods: methods.data });

  return html`
    ${topBar(PAGES.get(route.page)?.section, status, data?.cluster.state === "ok", methods.data)}
    <div class="banners">${banners(data, error)}</div>
    <main class="stack ${error ? "disconnected" : ""}">
      ${status && html`<${StatusContext.Provider} value=${status}>${h(Page, { route, key })}<//>`}
    </main>
    <footer>${status && `moldau ${status.version}`}</footer>`;
}

render(h(App, {}), document.body.appendChild(document.createElement("div")));
