// Form fields, and the dialog in which a change is entered, confirmed and sent.

/** @import { Content } from "./preact.js" */
import { ApiError, asApiError } from "./api.js";
import { visible } from "./format.js";
import { useStatus } from "./poll.js";
import { html, useLayoutEffect, useRef, useState } from "./preact.js";
import { control, errorMessage } from "./widgets.js";

/**
 * The texts of a form. `bind` gives the attributes of one input.
 * @template {Record<string, string>} T
 * @param {T} initial
 */
export function useFields(initial) {
  const [values, setValues] = useState(initial);
  /** @param {keyof T} name */
  const bind = (name) => ({
    value: values[name],
    spellcheck: false,
    onInput: (/** @type {Event} */ event) => {
      const { value } = control(event);
      setValues((previous) => ({ ...previous, [name]: value }));
    },
  });
  const set = (/** @type {Partial<T>} */ changes) => setValues((previous) => ({ ...previous, ...changes }));
  return { values, bind, set };
}

/**
 * @param {string} label
 * @param {(attributes: object) => Content} input It must spread the attributes, which give it its name.
 * @param {Content} hint
 */
export function labelled(label, input, hint = null) {
  return html`
    <label key=${label} class="form-field">
      <span>${label}</span>${input({ "aria-label": label })}${hint && html`<small class="muted">${hint}</small>`}
    </label>`;
}

/**
 * @param {string} label
 * @param {object} attributes
 * @param {Content} hint
 */
export function textField(label, attributes, hint = null) {
  return labelled(label, (name) => html`<input autocomplete="off" ...${name} ...${attributes} />`, hint);
}

/**
 * @param {string} label
 * @param {object} attributes
 * @param {Content} hint
 */
export function numberField(label, attributes, hint = null) {
  return textField(label, { inputmode: "numeric", pattern: "[0-9]+", ...attributes }, hint);
}

/**
 * @param {string} label
 * @param {object} attributes
 * @param {Content} hint
 */
export function textArea(label, attributes, hint = null) {
  return labelled(label, (name) => html`<textarea rows="3" ...${name} ...${attributes} />`, hint);
}

/**
 * @param {string} label
 * @param {object} attributes
 * @param {[value: string, text: string][]} choices
 */
export function choiceField(label, attributes, choices) {
  const options = choices.map(([value, text]) => html`<option value=${value}>${text}</option>`);
  return labelled(label, (name) => html`<select ...${name} ...${attributes}>${options}</select>`);
}

/** @param {Content[]} fields */
export function fieldRow(...fields) {
  return html`<div class="form-row">${fields}</div>`;
}

/**
 * Lines of name=value.
 * @param {string} text
 * @returns {[name: string, value: string][]}
 */
export function namedValues(text) {
  return text.split("\n").filter((line) => line.trim() !== "").map((line) => {
    const at = line.indexOf("=");
    if (at < 1) throw new Error(`"${line}" should be name=value.`);
    return [line.slice(0, at).trim(), line.slice(at + 1)];
  });
}

/**
 * Names the consequence of a destructive change.
 * @param {Content} text
 */
export function lossNotice(text) {
  return html`<p class="notice warning">${text}</p>`;
}

/**
 * @typedef {object} ActionProps
 * @property {string} title
 * @property {string} verb The label of the button that sends it.
 * @property {Content} body
 * @property {(confirmed: string | undefined) => Promise<string | void>} send A message is shown; without one the dialog closes.
 * @property {() => void} close
 * @property {string} [confirm] The name that must be typed first.
 * @property {string} [confirmLosses] The name that must be typed if the console responds that the change would delete records.
 * @property {boolean} [ready] False disables the button.
 * @property {boolean} [repeatable] The form stays after it was sent.
 * @property {boolean} [stoppable] The dialog may be closed while it waits, because it changes nothing.
 */

/** @param {ActionProps} props */
export function ActionDialog({ title, verb, body, send, close, confirm: always, confirmLosses, ready = true, repeatable = false, stoppable = false }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const { values, bind, set } = useFields({ typed: "" });
  // The console's reason to ask. It holds for one request, so an edit of the form clears it.
  const [losses, setLosses] = useState("");
  const confirm = losses ? confirmLosses : always;
  const [outcome, setOutcome] = useState({ pending: false, message: "", error: "" });
  const enabled = ready && !outcome.pending && (confirm === undefined || values.typed === visible(confirm));
  const finished = outcome.message !== "" && !repeatable;

  const onSubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (!enabled || finished) return;
    setOutcome({ pending: true, message: "", error: "" });
    try {
      const message = await send(confirm);
      setLosses("");
      if (message) setOutcome({ pending: false, message, error: "" });
      else dialog.current?.close();
    } catch (error) {
      if (error instanceof ApiError && error.code === "confirm" && confirmLosses !== undefined) {
        set({ typed: "" });
        setLosses(error.message);
        return setOutcome({ pending: false, message: "", error: "" });
      }
      setOutcome({ pending: false, message: "", error: error instanceof Error ? error.message : asApiError(error).message });
    }
  };
  // The outcome of a change that is under way must not get lost.
  const locked = outcome.pending && !stoppable;
  const onCancel = (/** @type {Event} */ event) => locked && event.preventDefault();
  const confirmation = confirm !== undefined && html`
    <label class="form-field">
      <span>Type <code><bdi>${visible(confirm)}</bdi></code> to confirm</span>
      <input aria-label="Name to confirm" autocomplete="off" ...${bind("typed")} />
    </label>`;
  return html`
    <dialog ref=${dialog} class="action" aria-label=${title} onclose=${close} oncancel=${onCancel}>
      <form class="stack" onSubmit=${onSubmit}>
        <h2>${title}</h2>
        ${!finished && html`<div key="body" class="stack" onInput=${() => setLosses("")}>${body}</div>`}
        <div key="end" class="stack action-end">
          ${losses && lossNotice(visible(losses))}
          ${!finished && confirmation}
          ${outcome.error && errorMessage(outcome.error)}
          ${outcome.message && html`<p class="notice good" role="status">${visible(outcome.message)}</p>`}
          <div key="buttons" class="actions">
            <button type="button" disabled=${locked} onClick=${() => dialog.current?.close()}>
              ${outcome.message ? "Close" : "Cancel"}
            </button>
            ${!finished && html`
              <button type="submit" class=${confirm === undefined ? "primary" : "danger"} disabled=${!enabled}>${verb}</button>`}
          </div>
        </div>
      </form>
    </dialog>`;
}

/**
 * A button that opens the dialog of a change. A read-only console has none. A `denial` disables it.
 * @param {{ label: string, primary?: boolean, denial?: string | null, dialog: (close: () => void) => Content }} props
 */
export function ChangeButton({ label, primary = false, denial = null, dialog }) {
  const [isOpen, setOpen] = useState(false);
  if (useStatus().read_only) return null;
  return html`
    <button type="button" class=${primary ? "primary" : ""} disabled=${denial !== null} title=${denial}
            onClick=${() => setOpen(true)}>${label}</button>
    ${isOpen && dialog(() => setOpen(false))}`;
}
