// The pages that create a connector and edit one. Both lead to the form of the connector's plug-in.

/** @import { PageProps } from "./router.js" */
import { ConnectorForm } from "./connector_form.js";
import { shortClass } from "./connectors.js";
import { stateName } from "./format.js";
import { useResource, useStatus } from "./poll.js";
import { h, html } from "./preact.js";
import { href } from "./router.js";
import { card, loaded, pageHeader, placeholder, tag } from "./widgets.js";

function readOnlyMessage() {
  return html`<div class="card">${placeholder("The console is read-only.", "It can't create or change connectors.")}</div>`;
}

/** @param {{ connect: string, plugin: string, name: string | null, config: Record<string, string>, revision?: string }} props */
function PluginForm({ connect, plugin, ...form }) {
  const definition = useResource("plugin", { class: plugin, connect }, { once: true });
  return loaded(definition, ({ fields }) => h(ConnectorForm, { connect: Number(connect), definition: fields, ...form }));
}

/** @param {{ connect: number, url: string }} props */
function PluginChoice({ connect, url }) {
  return loaded(useResource("plugins", { connect }, { once: true }), ({ plugins }) => {
    const links = plugins.map((plugin) => html`
      <a class="choice" href=${href("new-connector", { connect, class: plugin.class })}>
        <span><strong>${shortClass(plugin.class)}</strong> ${tag(stateName(plugin.type))}</span>
        <span class="muted">${plugin.class.split(".").slice(0, -1).join(".")}</span>
      </a>`);
    const body = links.length > 0 ? html`<div class="card-body card-grid">${links}</div>` : placeholder("The worker has no plug-ins.");
    return card("Choose a plug-in", body, html`<span class="muted">${url}</span>`);
  });
}

/** @param {PageProps} props */
export function NewConnectorPage({ parameters }) {
  const status = useStatus();
  const plugin = parameters.get("class");
  const header = pageHeader({ title: "New connector", parent: ["connectors", "Connectors"], badges: plugin && tag(shortClass(plugin)) });
  if (status.read_only) return [header, readOnlyMessage()];
  if (status.connect.length === 0) return [header, placeholder("Connect is not configured.")];
  if (!plugin) return [header, status.connect.map(({ id, url }) => h(PluginChoice, { key: url, connect: id, url }))];
  const connect = parameters.get("connect") ?? "0";
  return [header, h(PluginForm, { key: plugin, connect, plugin, name: null, config: { "connector.class": plugin } })];
}

/** @param {PageProps} props */
export function EditConnectorPage({ parameters }) {
  const name = parameters.get("name") ?? "";
  const connect = parameters.get("connect") ?? "0";
  const connector = useResource("connector", { name, connect }, { once: true });
  const readOnly = useStatus().read_only;
  return [
    pageHeader({ title: `Edit ${name}`, parent: ["connectors", "Connectors"] }),
    readOnly
      ? readOnlyMessage()
      : loaded(connector, ({ config, revision }) =>
          h(PluginForm, { connect, plugin: config["connector.class"] ?? "", name, config, revision })),
  ];
}
