// The formats in which keys and values are shown. The browser remembers the choice for each topic.

export const NUMBER_FORMATS = { int32: "32-bit integer", int64: "64-bit integer", double: "Double" };
export const SHOWN_FORMATS = { auto: "Automatic", text: "Text", hex: "Hex", schema: "Schema registry", ...NUMBER_FORMATS };
/** The formats that a field turns out to have. */
export const FORMAT_NAMES = { text: "Text", json: "JSON", avro: "Avro", protobuf: "Protobuf", json_schema: "JSON Schema", hex: "Hex", ...NUMBER_FORMATS };
export const GUESS_NOTE = "The schema id is a guess from the first bytes. If these are a number or other data, choose their format.";

/**
 * The path tells apart the clusters of a console, and the consoles behind one proxy.
 * @param {string} topic
 * @param {"key" | "value"} part
 */
function storageKey(topic, part) {
  return JSON.stringify(["format", location.pathname, topic, part]);
}

/**
 * @param {string} topic
 * @param {"key" | "value"} part
 */
export function rememberedFormat(topic, part) {
  try {
    const format = localStorage.getItem(storageKey(topic, part));
    return format !== null && Object.hasOwn(SHOWN_FORMATS, format) ? format : "auto";
  } catch {
    return "auto";
  }
}

/**
 * @param {string} topic
 * @param {"key" | "value"} part
 * @param {string} format
 */
export function rememberFormat(topic, part, format) {
  try {
    if (format === "auto") localStorage.removeItem(storageKey(topic, part));
    else localStorage.setItem(storageKey(topic, part), format);
  } catch {
    // The browser's storage is turned off or full. The page's address still has the choice.
  }
}
