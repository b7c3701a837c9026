// The dialogs that create, replace and drop a materialized view.

/** @import { Request } from "./sql_query.js" */
/** @import { ViewChange } from "./types.js" */
import { post } from "./api.js";
import { visible } from "./format.js";
import { ActionDialog, lossNotice, textField, useFields } from "./forms.js";
import { h, html, useLayoutEffect } from "./preact.js";
import { cellText } from "./sql_cells.js";
import { useQuery } from "./sql_query.js";
import { highlighted, quoted, withoutEnd } from "./sql_text.js";
import { notice, withRecordLinks } from "./widgets.js";

// The planning may take as long as any query.
const CHANGE_TIMEOUT_MS = 3_700_000;

/** @typedef {{ request: Request, close: () => void, done: (outcome: ViewOutcome) => void }} ViewDialogProps */
/** @typedef {{ name: string, message: string, exists: boolean }} ViewOutcome */

/**
 * @param {Pick<ViewChange, "verb" | "name" | "statement">} change
 * @param {ViewDialogProps} props
 * @param {string} [confirm]
 */
async function sendChange({ verb, name, statement }, { request, done }, confirm) {
  const { message } = await post("view/change", { ...request, query: undefined, statement, name, confirm }, { timeoutMs: CHANGE_TIMEOUT_MS });
  done({ name, message: `${message.charAt(0).toUpperCase()}${message.slice(1)}.`, exists: verb !== "drop" });
}

/** @param {string} message */
export function queryError(message) {
  return html`<pre class="notice bad" role="alert">${withRecordLinks(message)}</pre>`;
}

/**
 * Shows the plan of the editor's query, and asks for the view's name.
 * @param {ViewDialogProps} props
 */
export function CreateViewDialog(props) {
  const { request, close } = props;
  const { values, bind } = useFields({ name: "" });
  const plan = useQuery();
  const query = withoutEnd(request.query);
  useLayoutEffect(() => plan.run({ ...request, query: `EXPLAIN CREATE MATERIALIZED VIEW _planned AS\n${query}` }), []);
  const name = values.name.trim();
  const send = () => sendChange({ verb: "create", name, statement: `CREATE MATERIALIZED VIEW ${quoted(name)} AS\n${query}` }, props);
  const explanation = cellText(plan.result?.rows[0]?.[0] ?? "");
  const body = html`
    ${textField("Name", { required: true, maxlength: 200, pattern: "[A-Za-z0-9._\\-]+", ...bind("name") },
      "Connect keeps the query's result up to date in a new topic of this name.")}
    <pre>${highlighted(visible(query))}</pre>
    ${plan.running && html`<p class="muted" role="status">Planning…</p>`}
    ${plan.error && queryError(plan.error)}
    ${plan.result && notice("warning", "Check this query", plan.result.warnings)}
    ${plan.result && html`
      <section class="field" aria-label="Plan">
        <h3>Plan</h3>
        <pre>${visible(explanation.slice(Math.max(explanation.lastIndexOf("\ntime zone: ") + 1, 0)))}</pre>
      </section>`}`;
  return h(ActionDialog, { title: "Create a materialized view", verb: "Create", body, send, close, ready: Boolean(plan.result) });
}

/**
 * Confirms a statement that was typed into the editor.
 * @param {ViewDialogProps & { change: ViewChange }} props
 */
export function ViewChangeDialog(props) {
  const { change, request, close } = props;
  const verb = { create: "Create", replace: "Replace", drop: "Drop" }[change.verb];
  const effect = {
    create: html`<p>Connect keeps the result up to date in a new topic of the view's name. The time zone is ${request.time_zone},
      unless the statement sets <code>view.time.zone</code>.</p>`,
    replace: [
      lossNotice("A changed query builds the view again from the records that exist now. An existing view keeps its time zone."),
      notice("warning", "The view loses these properties, unless you repeat them in WITH (…)", change.removed_properties ?? []),
    ],
    drop: lossNotice(change.deletes_topic
      ? "The view, its state and its topic will be deleted."
      : "The view and its state will be deleted. Its topic stays, with the last result."),
  }[change.verb];
  return h(ActionDialog, {
    title: `${verb} the materialized view`,
    verb,
    body: html`<pre>${highlighted(visible(change.statement))}</pre>${effect}`,
    send: (confirm) => sendChange(change, props, confirm),
    close,
    confirm: change.verb === "create" ? undefined : change.name,
  });
}
