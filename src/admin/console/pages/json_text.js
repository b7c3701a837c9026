// Indents and colours JSON token by token. JSON.parse would round large integers, reorder keys and drop duplicate keys.

/** @import { Content } from "./preact.js" */
import { html } from "./preact.js";

const TOKEN = /"[^"\\]*(?:\\.?[^"\\]*)*"?|[{}[\],:]|[^{}[\],:" \t\r\n]+/gs;
// Deeper levels aren't indented further, or the output could grow with the square of the input.
const MAX_INDENT = 24;
// Colours take an element for each token.
const MAX_COLOURED_TOKENS = 5000;

/**
 * Shows `Nov\u00e1k` as `Novák`. Escapes of ASCII and of invisible characters stay.
 * @param {string} text
 */
export function withoutEscapes(text) {
  return text.replace(/\\ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|\\u[\da-f]{4}|\\./gis, (escape) => {
    const character = escape.length > 2 && !escape.includes("U") ? JSON.parse(`"${escape}"`) : "";
    return character > "\x7f" && /^[\p{L}\p{M}\p{N}\p{P}\p{S}]$/u.test(character) ? character : escape;
  });
}

/** @param {string | undefined} token */
const opens = (token) => token === "{" || token === "[";
/** @param {string | undefined} token */
const closes = (token) => token === "}" || token === "]";

/**
 * @param {string[]} tokens
 * @param {boolean} coloured
 * @returns {Content[]}
 */
function indentedTokens(tokens, coloured) {
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
  return tokens.map((token, index) => {
    const next = tokens[index + 1];
    if (opens(token)) {
      depth++;
      return closes(next) ? token : token + newline();
    }
    if (closes(token)) {
      depth = Math.max(depth - 1, 0);
      return opens(tokens[index - 1]) ? token : newline() + token;
    }
    if (token === ",") return token + newline();
    if (token === ":") return ": ";
    if (!coloured) return token;
    const kind = next === ":" ? "key" : token.startsWith('"') ? "string" : "literal";
    return html`<span class="json-${kind}">${token}</span>`;
  });
}

/**
 * Changes nothing but the white space between tokens. The text may be cut off anywhere.
 * @param {string} text
 */
export function indentedJsonText(text) {
  return indentedTokens(text.match(TOKEN) ?? [], false).join("");
}

/**
 * The same with colours.
 * @param {string} text
 * @returns {Content}
 */
export function indentedJson(text) {
  const tokens = text.match(TOKEN) ?? [];
  return tokens.length <= MAX_COLOURED_TOKENS ? indentedTokens(tokens, true) : indentedJsonText(text);
}
