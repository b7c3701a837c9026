// SQL as text: its tokens, its colours, and the layout of nested types.

import { html } from "./preact.js";

const TOKEN = /--[^\n]*|\/\*.*?(?:\*\/|$)|'[^']*'?|"[^"]*"?|\d+(?:\.\d*)?(?:e[+-]?\d+)?|[\p{L}_][\p{L}\p{N}_]*|\s+|./gisu;
// Colours take an element for each token.
const MAX_COLOURED_LENGTH = 20_000;
const KEYWORDS = new Set(`all and anti as asc asof at between by case cast create cross delete desc describe distinct drop else end
  except exclude exists explain false filter from full group having if ilike in inner intersect interval is join lateral left like
  limit materialized not null nulls offset on or order outer over partition pivot qualify replace right select semi show summarize
  then true union unpivot using values view views when where window with`.split(/\s+/));

/** @param {string} name */
export function quoted(name) {
  return `"${name.replaceAll('"', '""')}"`;
}

/** @param {string} token */
const isComment = (token) => token.startsWith("--") || token.startsWith("/*");
/** @param {string} token */
const isBlank = (token) => isComment(token) || token.trim() === "";
/** @param {string} text */
const firstWord = (text) => text.match(TOKEN)?.find((token) => !isBlank(token)) ?? "";

/**
 * Whether the statement is a query that may have a live result or become a view.
 * @param {string} text
 */
export function isSelect(text) {
  return !/^(create|describe|drop|explain|show|summarize)$/i.test(firstWord(text));
}

/**
 * Whether the statement would create or drop something.
 * @param {string} text
 */
export function isChange(text) {
  return /^(create|drop)$/i.test(firstWord(text));
}

/**
 * The statement without its final semicolon, and without the comments after it.
 * @param {string} text
 */
export function withoutEnd(text) {
  const tokens = text.match(TOKEN) ?? [];
  return tokens.slice(0, tokens.findLastIndex((token) => !isBlank(token) && token !== ";") + 1).join("");
}

/**
 * Keeps every character, so that the editor's caret stays in place above it.
 * @param {string} text
 */
export function highlighted(text) {
  if (text.length > MAX_COLOURED_LENGTH) return text;
  return (text.match(TOKEN) ?? []).map((token, index, tokens) => {
    const kind = isComment(token) ? "comment"
      : token.startsWith("'") ? "string"
      : /^\d/.test(token) ? "number"
      : KEYWORDS.has(token.toLowerCase()) && tokens[index - 1] !== "." ? "keyword"
      : /^[\p{L}_]/u.test(token) && tokens[index + 1] === "(" ? "function"
      : null;
    return kind ? html`<span class="sql-${kind}">${token}</span>` : token;
  });
}

/**
 * Gives each field of a struct its own line.
 * @param {string} type
 */
export function indentedType(type) {
  /** @type {boolean[]} For each open bracket, whether it is a struct's. */
  const open = [];
  const newline = () => `\n${"  ".repeat(open.filter(Boolean).length)}`;
  const parts = (type.match(TOKEN) ?? []).map((token, index, tokens) => {
    if (token === "(") open.push(tokens[index - 1] === "STRUCT");
    if (token === ")") return open.pop() ? `${newline()})` : token;
    if (!open.at(-1)) return token;
    if (token === "(" || token === ",") return token + newline();
    return tokens[index - 1] === "," ? token.trim() : token;
  });
  return parts.join("");
}
