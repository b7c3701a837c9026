// Small stateless pieces that several pages share.

/** @import { Content } from "./preact.js" */
/** @import { Resource } from "./poll.js" */
/** @import { Parameters } from "./types.js" */
import { count, stateName, visible } from "./format.js";
import { html } from "./preact.js";
import { href, setParameters } from "./router.js";

/** @typedef {"good" | "bad" | "warning" | "neutral"} Tone */

const MAX_LISTED = 8;

/**
 * A name that a user chose.
 * @param {string} text
 */
export function userText(text) {
  return html`<bdi>${visible(text)}</bdi>`;
}

/**
 * @param {"topic" | "group" | "connector" | "subject"} page
 * @param {string} name
 * @param {Parameters} parameters
 */
export function nameLink(page, name, parameters = {}) {
  return html`<a class="name" href=${href(page, { name, ...parameters })}>${name === "" ? "(empty name)" : userText(name)}</a>`;
}

/**
 * A message in which the place of a record is a link to it.
 * @param {string} message
 * @returns {Content}
 */
export function withRecordLinks(message) {
  return visible(message).split(/(offset \d+ in partition \d+ of '[\w.-]+')/).map((part, index) => {
    const [, offset, partition, name] = /(\d+) in partition (\d+) of '(.*)'/.exec(part) ?? [];
    return index % 2 === 0 ? part : html`<a href=${href("topic", { name, partition, from: "offset", offset })}>${part}</a>`;
  });
}

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return html`<span class="badge ${tone}">${text}</span>`;
}

/** @param {string} text */
export function tag(text) {
  return html`<span class="tag">${text}</span>`;
}

/**
 * The state of a node, group, connector or task. It is never green beside problems.
 * @param {string | null} state
 * @param {string[]} problems
 */
export function stateBadge(state, problems = []) {
  const name = stateName(state);
  const active = ["Running", "Stable", "Up"].includes(name);
  if (problems.length > 0) return badge("bad", active ? `${name}, with problems` : name);
  if (["Failed", "Down", "Fenced"].includes(name)) return badge("bad", name);
  if (active) return badge("good", name);
  return badge(["Empty", "Dead", "Stopped", "Unknown"].includes(name) ? "neutral" : "warning", name);
}

/**
 * A table cell with a badge, and the problems in words.
 * @param {Content} status
 * @param {string[]} problems
 */
export function statusCell(status, problems) {
  return [status, problems.map((problem) => html`<div class="problem">${withRecordLinks(problem)}</div>`)];
}

/**
 * A list of problems or warnings; nothing if it is empty. A long one is folded.
 * @param {"bad" | "warning"} tone
 * @param {string} title
 * @param {Content[]} items
 */
export function notice(tone, title, items) {
  if (items.length === 0) return null;
  /** @param {Content[]} part */
  const list = (part) => html`<ul>${part.map((item) => html`<li>${typeof item === "string" ? withRecordLinks(item) : item}</li>`)}</ul>`;
  const rest = items.slice(MAX_LISTED);
  return html`
    <section class="notice ${tone}" aria-label=${title}>
      <strong>${title}</strong>
      ${list(items.slice(0, MAX_LISTED))}
      ${rest.length > 0 && html`<details><summary>${count(rest.length)} more</summary>${list(rest)}</details>`}
    </section>`;
}

/** @param {Content[]} problems */
export function problemList(problems) {
  return notice("bad", "Needs attention", problems);
}

/** @param {string} message */
export function errorMessage(message) {
  return html`<p class="notice bad" role="alert">${visible(message)}</p>`;
}

/**
 * @param {string} title
 * @param {Content} explanation
 */
export function placeholder(title, explanation = null) {
  return html`<div class="placeholder"><strong>${title}</strong>${explanation && html`<p>${explanation}</p>`}</div>`;
}

/**
 * Renders a resource's data below its warnings, or says why there is none. Stale data is dimmed.
 * @template {object} T
 * @param {Resource<T>} resource
 * @param {(data: T) => Content} view
 * @param {boolean} withWarnings False if the page shows the same warnings already.
 * @returns {Content}
 */
export function loaded({ data, error, current, reload }, view, withWarnings = true) {
  if (data) {
    const { warnings = [] } = /** @type {{ warnings?: string[] }} */ (data);
    return html`<div class="stack" aria-busy=${!current}>${withWarnings && notice("warning", "Some data is missing", warnings)}${view(data)}</div>`;
  }
  if (!error || error.code === "starting") return html`<p class="placeholder loading" role="status">Loading…</p>`;
  return html`
    <div class="card placeholder">
      <strong>${error.code === "not_found" ? "Not found" : error.code === "forbidden" ? "Not allowed" : "No data"}</strong>
      <p>${visible(error.message)}</p>
      <button type="button" onClick=${reload}>Try again</button>
    </div>`;
}

/** @param {{ title: string, parent?: [page: string, title: string], badges?: Content, actions?: Content }} parts */
export function pageHeader({ title, parent, badges, actions }) {
  return html`
    <div class="page-header">
      <div class="page-title">
        ${parent && html`<a class="parent" href=${href(parent[0])}>${parent[1]}</a>`}
        <h1 tabindex="-1">${userText(title)}</h1>
        ${badges}
      </div>
      ${actions && html`<div class="actions">${actions}</div>`}
    </div>`;
}

/**
 * @param {string} title
 * @param {Content} body
 * @param {Content} aside
 */
export function card(title, body, aside = null) {
  return html`
    <section class="card" aria-label=${title}>
      <div class="card-header"><h2>${title}</h2>${aside}</div>
      ${body}
    </section>`;
}

/** @param {[label: string, value: Content, bad?: boolean][]} figures */
export function stats(figures) {
  return html`
    <dl class="stats">
      ${figures.map(([label, value, bad]) => html`<div class=${bad ? "bad" : ""}><dt>${label}</dt><dd>${value}</dd></div>`)}
    </dl>`;
}

/**
 * @param {string} label
 * @param {number} fraction
 * @param {boolean} bad
 */
export function meter(label, fraction, bad = false) {
  const percent = Math.round(Math.min(Math.max(fraction, 0), 1) * 100);
  return html`
    <div class="meter ${bad ? "bad" : ""}" role="meter" aria-label=${label} aria-valuenow=${percent}>
      <div style=${{ width: `${percent}%` }} />
    </div>`;
}

/**
 * The control that an input or change event came from.
 * @param {Event} event
 */
export function control(event) {
  return /** @type {HTMLInputElement} */ (event.currentTarget);
}

/**
 * A search box for the page's parameter `q`.
 * @param {string} label
 * @param {URLSearchParams} parameters
 */
export function searchBox(label, parameters) {
  const onInput = (/** @type {Event} */ event) => setParameters({ q: control(event).value });
  return html`<input type="search" aria-label=${label} placeholder=${label} maxlength="250" spellcheck=${false}
                     value=${parameters.get("q") ?? ""} onInput=${onInput} />`;
}

/**
 * A checkbox for one of the page's parameters.
 * @param {string} label
 * @param {URLSearchParams} parameters
 * @param {string} name
 */
export function checkbox(label, parameters, name) {
  const onChange = (/** @type {Event} */ event) => setParameters({ [name]: control(event).checked ? "1" : "" });
  return html`<label class="checkbox"><input type="checkbox" checked=${parameters.has(name)} onChange=${onChange} />${label}</label>`;
}
