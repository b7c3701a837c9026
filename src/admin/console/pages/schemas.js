// The schema registry's subjects, a subject's versions, and the differences between two of them.

/** @import { PageProps } from "./router.js" */
/** @import { Schema } from "./types.js" */
import { count, matches, plural, visible } from "./format.js";
import { choiceField } from "./forms.js";
import { indentedJsonText } from "./json_text.js";
import { diffLines } from "./line_diff.js";
import { useResource, useStatus } from "./poll.js";
import { h, html, useMemo } from "./preact.js";
import { setParameters } from "./router.js";
import { table } from "./table.js";
import { card, control, loaded, nameLink, pageHeader, placeholder, searchBox, tag } from "./widgets.js";

const REFRESH_MS = 10_000;
const MAX_LINES = 10_000;
const TYPE_NAMES = { AVRO: "Avro", JSON: "JSON Schema", PROTOBUF: "Protobuf" };
const MARKS = { same: "  ", removed: "- ", added: "+ " };

/** @param {{ search: string }} props */
function SubjectList({ search }) {
  return loaded(useResource("subjects", {}, { intervalMs: REFRESH_MS }), ({ subjects }) => html`<div class="card">${table({
    label: "Subjects",
    rows: subjects.filter((name) => matches(name, search)),
    rowKey: (name) => name,
    empty: search ? "No subject matches the search." : "There are no subjects that you may read.",
    filter: search,
    columns: [{ title: "Subject", sort: (name) => name, cell: (name) => nameLink("subject", name) }],
  })}</div>`);
}

/** @param {PageProps} props */
export function SchemasPage({ parameters }) {
  if (useStatus().registry === null) {
    const help = html`Start the console with <code>--schema-registry URL</code> to see schemas.`;
    return [pageHeader({ title: "Schemas" }), html`<div class="card">${placeholder("No schema registry is configured.", help)}</div>`];
  }
  return [pageHeader({ title: "Schemas", actions: searchBox("Search subjects", parameters) }), h(SubjectList, { search: parameters.get("q") ?? "" })];
}

/**
 * The references come first: a version may differ in nothing else.
 * @param {Schema} schema
 */
function schemaLines({ type, text, references }) {
  const lines = (type === "PROTOBUF" ? text.trimEnd() : indentedJsonText(text)).split(/\r?\n/);
  return [...references.map(({ name, subject, version }) => `// ${name} is version ${version} of ${subject}`), ...lines];
}

/** @param {{ before: Schema, after: Schema }} props */
function SchemaText({ before, after }) {
  const lines = useMemo(() => diffLines(schemaLines(before), schemaLines(after)), [before, after]);
  const isComparison = before.version !== after.version;
  const total = (/** @type {string} */ kind) => lines.filter((line) => line.kind === kind).length;
  const shown = lines.slice(0, MAX_LINES).map(({ kind, text }) => html`<div class=${kind}>${isComparison && MARKS[kind]}${visible(text)}</div>`);
  const aside = html`
    <div class="actions">
      ${isComparison && html`<span class="muted">${plural(total("added"), "line")} added, ${count(total("removed"))} removed</span>`}
      ${tag(TYPE_NAMES[after.type] ?? after.type)}${tag(`Id ${after.id}`)}
    </div>`;
  const title = isComparison ? `From version ${before.version} to ${after.version}` : `Version ${after.version}`;
  const cut = lines.length > MAX_LINES && html`<p class="muted">Only the first ${count(MAX_LINES)} lines are shown.</p>`;
  return card(title, html`<div class="card-body"><pre class="diff">${shown}</pre>${cut}</div>`, aside);
}

/** @param {{ subject: string, version: string, base: string }} props */
function Comparison({ subject, version, base }) {
  const after = useResource("schema", { subject, version }, { once: true });
  const before = useResource("schema", { subject, version: base }, { once: true });
  return loaded(after, (to) => loaded(before, (from) => h(SchemaText, { before: from, after: to })));
}

/** @param {PageProps} props */
export function SubjectPage({ parameters }) {
  const subject = parameters.get("name") ?? "";
  const resource = useResource("subject", { name: subject }, { intervalMs: REFRESH_MS });
  const badges = resource.data?.compatibility && tag(`Compatibility: ${resource.data.compatibility}`);
  const view = loaded(resource, ({ versions }) => {
    /** @type {[string, string][]} */
    const choices = versions.toReversed().map((number) => [String(number), String(number)]);
    const version = parameters.get("version") ?? String(versions.at(-1));
    const base = parameters.get("base") ?? "";
    /** @type {(name: string, value: string) => object} */
    const bind = (name, value) => ({ value, onInput: (/** @type {Event} */ event) => setParameters({ [name]: control(event).value }) });
    return [
      html`
        <div class="actions version-choice">
          ${choiceField("Version", bind("version", version), choices)}
          ${choiceField("Compare with", bind("base", base), [["", "None"], ...choices])}
        </div>`,
      h(Comparison, { key: `${version} ${base}`, subject, version, base: base || version }),
    ];
  });
  return [pageHeader({ title: subject, parent: ["schemas", "Schemas"], badges }), view];
}
