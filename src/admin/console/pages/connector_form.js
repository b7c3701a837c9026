// A connector's configuration as a form, made from the plug-in's definition of its settings.

/** @import { Setting } from "./types.js" */
import { asApiError, post } from "./api.js";
import { plural } from "./format.js";
import { html, useEffect, useLayoutEffect, useRef, useState } from "./preact.js";
import { href } from "./router.js";
import { inputId, settingInput } from "./setting_input.js";
import { card, control, errorMessage, notice } from "./widgets.js";

/**
 * A setting that the plug-in doesn't define, such as one of a converter.
 * @param {string} name
 * @returns {Setting}
 */
function undefinedSetting(name) {
  return { name, type: "STRING", required: false, default: null, importance: "LOW", documentation: null, group: null, display_name: null };
}

/**
 * @typedef {object} FormProps
 * @property {number} connect
 * @property {Setting[]} definition
 * @property {string | null} name Null for a new connector.
 * @property {Record<string, string>} config The stored configuration. Settings that aren't edited are sent back unchanged.
 * @property {string} [revision] Of `config`. With it, the console refuses to overwrite somebody else's later change.
 */

/** @param {FormProps} props */
export function ConnectorForm({ connect, definition, name: storedName, config, revision }) {
  const stored = new Map(Object.entries(config));
  const [values, setValues] = useState(stored);
  // Validation adds errors, and settings that depend on others, such as those of a transform.
  const [validated, setValidated] = useState(/** @type {Setting[]} */ ([]));
  const [choices, setChoices] = useState(/** @type {Map<string, string[]>} */ (new Map()));
  // The settings shown at the top besides the important ones. They stay there when their value is cleared.
  const [pinned, setPinned] = useState(new Set(stored.keys()));
  const [newName, setNewName] = useState("");
  const [outcome, setOutcome] = useState({ pending: false, message: "", error: "" });
  const focusNext = useRef("");
  useLayoutEffect(() => {
    if (focusNext.current) document.getElementById(focusNext.current)?.focus();
    focusNext.current = "";
  });

  const learnChoices = (/** @type {Setting[]} */ fields) =>
    setChoices((known) => new Map([...known, ...fields.map((field) => /** @type {const} */ ([field.name, field.recommended ?? []]))]));
  useEffect(() => {
    // Only a validation lists the recommended values. The form works without them.
    const body = { connect, name: storedName ?? "", config: { "connector.class": config["connector.class"] } };
    post("connector/validate", body).then(({ fields }) => learnChoices(fields), () => {});
  }, []);

  const settings = new Map([undefinedSetting("name"), ...definition, ...validated].map((setting) => [setting.name, setting]));
  for (const name of [...pinned, ...values.keys()]) if (!settings.has(name)) settings.set(name, undefinedSetting(name));
  const editable = [...settings.values()].filter(({ name }) => name !== "connector.class" && (name !== "name" || storedName === null));

  /**
   * @param {string} name
   * @param {string | undefined} value
   */
  const setValue = (name, value) => {
    setOutcome((previous) => (previous.pending ? previous : { ...previous, message: "" }));
    setValues((previous) => {
      const next = new Map(previous);
      if (value === undefined) next.delete(name);
      else next.set(name, value);
      return next;
    });
  };

  /** @param {boolean} save */
  const submit = async (save) => {
    if (outcome.pending) return;
    const name = storedName ?? values.get("name");
    if (!name) {
      focusNext.current = inputId("name");
      setOutcome({ pending: false, message: "", error: "The connector needs a name." });
      return;
    }
    setOutcome({ pending: true, message: "Validating…", error: "" });
    const body = { connect, name, config: Object.fromEntries(values) };
    try {
      const { error_count, fields } = await post("connector/validate", body);
      const invalid = fields.filter((field) => field.errors?.length).map((field) => field.name);
      setValidated(fields);
      learnChoices(fields);
      setPinned((previous) => new Set([...previous, ...invalid]));
      if (error_count > 0) {
        focusNext.current = inputId(invalid[0] ?? "");
        setOutcome({ pending: false, message: `The configuration has ${plural(error_count, "error")}.`, error: "" });
      } else if (save) {
        await post(storedName === null ? "connector/create" : "connector/update", { ...body, revision });
        location.hash = href("connector", { name, connect });
      } else {
        setOutcome({ pending: false, message: "The configuration is valid.", error: "" });
      }
    } catch (error) {
      setOutcome({ pending: false, message: "", error: asApiError(error).message });
    }
  };

  const addSetting = (/** @type {Event} */ event) => {
    event.preventDefault();
    const name = newName.trim();
    if (!name) return;
    if (!values.has(name)) setValue(name, "");
    setPinned((previous) => new Set([...previous, name]));
    setNewName("");
    focusNext.current = inputId(name);
  };

  const inputs = (/** @type {Setting[]} */ list) =>
    list.map((setting) => {
      const { name } = setting;
      const set = (/** @type {string | undefined} */ value) => setValue(name, value);
      return settingInput({ setting, value: values.get(name), stored: stored.get(name), choices: choices.get(name) ?? [], set });
    });
  const isMain = (/** @type {Setting} */ { name, required, importance }) =>
    name === "name" || required || importance === "HIGH" || pinned.has(name);
  const optional = editable.filter((setting) => !isMain(setting) && (setting.visible !== false || values.has(setting.name)));
  const groups = [...Map.groupBy(optional, (setting) => setting.group || "Other")].map(([title, list]) => html`
    <details key=${title} class="card">
      <summary class="card-header"><h2>${title}</h2><span class="muted">${plural(list.length, "setting")}</span></summary>
      <div class="card-body">${inputs(list)}</div>
    </details>`);
  const errors = validated.flatMap(({ name, errors = [] }) => errors.map((error) => `${name}: ${error}`));

  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    submit(true);
  };
  return html`
    <form class="stack" aria-label="Configuration" onSubmit=${onSubmit}>
      <div key="errors" class="stack" role="alert">${notice("bad", "The configuration is not valid", errors)}</div>
      ${card("Main settings", html`
        <div class="card-body">${inputs(editable.filter(isMain))}</div>
        <div class="card-footer">
          <div class="actions">
            <label for="new-setting">Another setting</label>
            <input id="new-setting" placeholder="value.converter.schemas.enable" spellcheck=${false} autocomplete="off" value=${newName}
                   onInput=${(/** @type {Event} */ event) => setNewName(control(event).value)}
                   onKeyDown=${(/** @type {KeyboardEvent} */ event) => event.key === "Enter" && addSetting(event)} />
            <button type="button" onClick=${addSetting}>Add</button>
          </div>
        </div>`)}
      ${groups}
      <div key="buttons" class="form-buttons stack">
        ${outcome.error && errorMessage(outcome.error)}
        <div key="row" class="actions">
          <button type="submit" class="primary" aria-disabled=${outcome.pending}>${storedName === null ? "Create" : "Save"}</button>
          <button type="button" aria-disabled=${outcome.pending} onClick=${() => submit(false)}>Validate</button>
          <a class="button" href=${storedName === null ? href("connectors") : href("connector", { name: storedName, connect })}>Cancel</a>
          <span class="muted" role="status">${outcome.message}</span>
        </div>
      </div>
    </form>`;
}
