// The formats in which keys and values are shown. The browser remembers the choice for each topic.

import { store, stored } from "./storage.js";

export const NUMBER_FORMATS = { int32: "32-bit integer", int64: "64-bit integer", double: "Double" };
export const SHOWN_FORMATS = { auto: "Automatic", text: "Text", hex: "Hex", schema: "Schema registry", ...NUMBER_FORMATS };
/** The formats that a field turns out to have. */
export const FORMAT_NAMES = { text: "Text", json: "JSON", avro: "Avro", protobuf: "Protobuf", json_schema: "JSON Schema", hex: "Hex", ...NUMBER_FORMATS };
export const GUESS_NOTE = "The schema id is a guess from the first bytes. If these are a number or other data, choose their format.";

/**
 * @param {string} topic
 * @param {"key" | "value"} part
 */
export function rememberedFormat(topic, part) {
  const format = stored("localStorage", ["format", topic, part]);
  return format !== null && Object.hasOwn(SHOWN_FORMATS, format) ? format : "auto";
}

/**
 * @param {string} topic
 * @param {"key" | "value"} part
 * @param {string} format
 */
export function rememberFormat(topic, part, format) {
  store("localStorage", ["format", topic, part], format === "auto" ? null : format);
}
