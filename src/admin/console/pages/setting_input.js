// The labelled input for one setting of a connector.

/** @import { Setting } from "./types.js" */
import { html } from "./preact.js";
import { control, tag } from "./widgets.js";

/** The API's stand-in for a stored secret. Sending it back keeps the secret. */
const HIDDEN = "[hidden]";

/** @param {string} name */
export function inputId(name) {
  return `setting-${encodeURIComponent(name)}`;
}

/**
 * @typedef {object} SettingState
 * @property {Setting} setting
 * @property {string | undefined} value Undefined if the configuration doesn't have the setting.
 * @property {string | undefined} stored The value that the connector has now.
 * @property {string[]} choices
 * @property {(value: string | undefined) => void} set
 */

/** @param {SettingState} state */
function input({ setting, value, stored, choices, set }) {
  const id = inputId(setting.name);
  const fallback = setting.default ? `Default: ${setting.default}` : "";
  const attributes = {
    id,
    value: value === HIDDEN ? "" : (value ?? ""),
    placeholder: value === HIDDEN ? "Stored secret, unchanged" : value === "" ? "Empty" : fallback,
    spellcheck: false,
    "aria-required": setting.required,
    "aria-invalid": Boolean(setting.errors?.length),
    "aria-describedby": `${id}-help`,
    // Clearing an input removes the setting, but it keeps a stored secret, whose input is empty to begin with.
    onInput: (/** @type {Event} */ event) => set(control(event).value || (stored === HIDDEN ? HIDDEN : undefined)),
  };
  if (setting.type === "BOOLEAN") {
    const values = new Set(["true", "false", attributes.value].filter(Boolean));
    return html`
      <select ...${attributes}>
        <option value="">${attributes.placeholder || "Not set"}</option>
        ${[...values].map((choice) => html`<option key=${choice} value=${choice}>${choice}</option>`)}
      </select>`;
  }
  const numeric = ["INT", "SHORT", "LONG", "DOUBLE"].includes(setting.type);
  const multiline = /[\r\n]/.test(`${stored}${value}`);
  if (multiline) return html`<textarea rows="5" ...${attributes} />`;
  // A single-line input would silently drop the line breaks of pasted text, such as a query or a private key.
  const onPaste = (/** @type {ClipboardEvent} */ event) => {
    const pasted = (event.clipboardData?.getData("text") ?? "").replace(/[\r\n]+$/, "");
    if (numeric || !/[\r\n]/.test(pasted)) return;
    event.preventDefault();
    const { value: text, selectionStart, selectionEnd } = control(event);
    set(text.slice(0, selectionStart ?? 0) + pasted + text.slice(selectionEnd ?? 0));
    requestAnimationFrame(() => document.getElementById(id)?.focus());
  };
  // Numbers stay text too: a value may be a reference to a variable, or exceed 2^53.
  if (setting.type === "PASSWORD" || stored === HIDDEN) {
    return html`<input type="password" autocomplete="new-password" onPaste=${onPaste} ...${attributes} />`;
  }
  return html`
    <input type="text" autocomplete="off" list="${id}-choices" onPaste=${onPaste} ...${attributes} />
    <datalist id="${id}-choices">${choices.map((choice) => html`<option value=${choice} />`)}</datalist>`;
}

/** @param {SettingState} state */
export function settingInput(state) {
  const { setting, value, set } = state;
  const id = inputId(setting.name);
  // An empty input can't be cleared any further.
  const removable = value === "" || value === HIDDEN;
  return html`
    <div key=${setting.name} class="setting">
      <div class="actions"><label for=${id}>${setting.name}</label>${setting.required && tag("Required")}</div>
      <div class="setting-value">
        <div class="setting-input">
          ${input(state)}
          ${removable && html`<button type="button" aria-label="Remove ${setting.name}" onClick=${() => set(undefined)}>Remove</button>`}
        </div>
        <div id="${id}-help">
          ${setting.errors?.map((error) => html`<div class="problem">${error}</div>`)}
          ${setting.documentation && html`<div class="muted">${setting.documentation}</div>`}
        </div>
      </div>
    </div>`;
}
