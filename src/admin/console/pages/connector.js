// One connector: its state, errors, tasks, offsets, dead letters and configuration, with the buttons that control it.

/** @import { PageProps } from "./router.js" */
/** @import { Connector } from "./types.js" */
import { asApiError, post } from "./api.js";
import { ConnectorOffsets } from "./connector_offsets.js";
import { shortClass } from "./connectors.js";
import { DeadLetters } from "./dead_letters.js";
import { UNKNOWN, stateName, visible } from "./format.js";
import { ActionDialog, ChangeButton, lossNotice } from "./forms.js";
import { useResource, useStatus } from "./poll.js";
import { h, html, useState } from "./preact.js";
import { useConnectDenial } from "./rights.js";
import { href } from "./router.js";
import { table } from "./table.js";
import { card, errorMessage, loaded, nameLink, pageHeader, problemList, stateBadge, tag, userText, withRecordLinks } from "./widgets.js";

/**
 * Makes a button that sends a command; there is none in read-only mode.
 * @callback CommandButton
 * @param {string} label
 * @param {"pause" | "resume" | "stop" | "restart"} command
 * @param {{ task?: number, only_failed?: boolean }} [options]
 * @returns {import("./preact.js").Content}
 */

/**
 * @param {Connector} connector
 * @param {CommandButton} button
 */
function taskTable(connector, button) {
  return table({
    label: "Tasks",
    rows: connector.tasks,
    rowKey: (task) => task.id,
    empty: "The connector has no tasks.",
    columns: [
      { title: "Task", cell: (task) => task.id },
      { title: "State", cell: (task) => stateBadge(task.state) },
      { title: "Worker", cell: (task) => userText(task.worker ?? UNKNOWN) },
      { title: "Actions", numeric: true, cell: (task) => button(`Restart task ${task.id}`, "restart", { task: task.id }) ?? UNKNOWN },
    ],
  });
}

/**
 * @param {Connector} connector
 * @param {CommandButton} button
 */
function connectorView(connector, button) {
  const traces = [{ title: "Connector", trace: connector.trace }, ...connector.tasks.map(({ id, trace }) => ({ title: `Task ${id}`, trace }))]
    .flatMap(({ title, trace }) => (trace ? [html`<div class="field"><h3>${title}</h3><pre>${withRecordLinks(trace)}</pre></div>`] : []));
  const hasErrors = [connector, ...connector.tasks].some(({ trace }) => trace && !trace.startsWith("Note:"));
  const configuration = table({
    label: "Configuration",
    rows: Object.entries(connector.config),
    rowKey: ([name]) => name,
    empty: "The configuration is empty.",
    columns: [
      { title: "Name", cell: ([name]) => html`<code>${userText(name)}</code>` },
      { title: "Value", cell: ([, value]) => html`<code class="wrap">${userText(value)}</code>` },
    ],
  });
  const topics = connector.topics.map((topic) => nameLink("topic", topic));
  const deadLetters = connector.dead_letters;
  return html`
    ${problemList(connector.problems)}
    ${traces.length > 0 && card(hasErrors ? "Errors" : "Notes", html`<div class="card-body stack">${traces}</div>`)}
    <div key="tasks">${card("Tasks", taskTable(connector, button))}</div>
    ${topics.length > 0 && card("Topics", html`<div class="card-body actions">${topics}</div>`)}
    ${h(ConnectorOffsets, { key: `offsets ${connector.state === "STOPPED"} ${connector.tasks.length}`, connector })}
    ${deadLetters && h(DeadLetters, { key: deadLetters.topic, ...deadLetters })}
    <div key="configuration">${card("Configuration", configuration)}</div>`;
}

/**
 * @param {Connector} connector
 * @param {() => void} close
 */
function deleteDialog({ name, connect, config }, close) {
  const isView = shortClass(config["connector.class"] ?? null) === "MaterializedView";
  const send = async () => {
    await post("connector/delete", { connect, name });
    location.hash = href("connectors");
  };
  const body = lossNotice(isView
    ? "The view and its state will be deleted, as by DROP MATERIALIZED VIEW. Its topic stays, with the last result."
    : "The connector will stop, and its configuration will be deleted with its secrets. Its offsets and topics stay.");
  return h(ActionDialog, { title: isView ? "Drop the materialized view" : "Delete the connector", verb: "Delete", body, send, close, confirm: name });
}

/** @param {PageProps} props */
export function ConnectorPage({ parameters }) {
  const name = parameters.get("name") ?? "";
  const connect = parameters.get("connect") ?? "0";
  const readOnly = useStatus().read_only;
  const denial = useConnectDenial();
  const resource = useResource("connector", { name, connect });
  const connector = resource.data;
  const [outcome, setOutcome] = useState({ pending: false, message: "", error: "" });

  /** @type {CommandButton} */
  const button = (label, command, options = {}) => {
    const send = async () => {
      if (outcome.pending) return;
      setOutcome({ pending: true, message: "Sending the request…", error: "" });
      try {
        await post(`connector/${command}`, { connect: Number(connect), name, ...options });
        setOutcome({ pending: false, message: `Connect accepted the request to ${command}.`, error: "" });
      } catch (error) {
        setOutcome({ pending: false, message: "", error: `${label} failed: ${asApiError(error).message}` });
      }
    };
    return readOnly ? null : html`<button type="button" disabled=${denial !== null} title=${denial} aria-disabled=${outcome.pending} onClick=${send}>${label}</button>`;
  };

  const actions = connector && !readOnly && [
    html`<span class="muted" role="status">${outcome.message}</span>`,
    ["PAUSED", "STOPPED"].includes(connector.state) ? button("Resume", "resume") : button("Pause", "pause"),
    connector.state !== "STOPPED" && button("Stop", "stop"),
    button("Restart", "restart"),
    connector.tasks.some((task) => task.state === "FAILED") && button("Restart failed tasks", "restart", { only_failed: true }),
    denial === null && html`<a class="button" href=${href("edit-connector", { name, connect })}>Edit</a>`,
    h(ChangeButton, { key: "delete", label: "Delete", denial, dialog: (close) => deleteDialog(connector, close) }),
  ];
  const badges = connector && [
    stateBadge(connector.state, connector.problems),
    tag(stateName(connector.type)),
    tag(visible(shortClass(connector.class))),
  ];
  return [
    pageHeader({ title: name, parent: ["connectors", "Connectors"], badges, actions }),
    outcome.error ? errorMessage(outcome.error) : null,
    loaded(resource, (data) => connectorView(data, button)),
  ];
}
