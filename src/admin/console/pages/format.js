// Numbers, times and users' text as the pages show them. An unknown value is a dash, never 0.

export const UNKNOWN = "–";

const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const twoDigits = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 2 });
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });
const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/** @typedef {number | null | undefined} MaybeNumber */

/** @param {MaybeNumber | bigint} value */
export function count(value) {
  return value == null ? UNKNOWN : whole.format(value);
}

/**
 * For tight places: 12.3K.
 * @param {MaybeNumber} value
 */
export function shortCount(value) {
  return value != null && value >= 10_000 ? compact.format(value) : count(value);
}

/**
 * @param {number | bigint} value
 * @param {string} noun
 */
export function plural(value, noun) {
  return `${count(value)} ${noun}${Number(value) === 1 ? "" : "s"}`;
}

/** @param {MaybeNumber} perSecond */
export function rate(perSecond) {
  if (perSecond == null) return UNKNOWN;
  return `${perSecond < 10 ? twoDigits.format(perSecond) : shortCount(perSecond)}/s`;
}

/** @param {MaybeNumber} size */
export function bytes(size) {
  if (size == null) return UNKNOWN;
  let unit = 0;
  for (; size >= 1024 && unit < BYTE_UNITS.length - 1; unit++) size /= 1024;
  return `${size.toFixed(unit > 0 && size < 100 ? 1 : 0)} ${BYTE_UNITS[unit]}`;
}

/**
 * A setting's number in the units that may be typed, such as "7d" or "10GB"; empty if no unit fits it.
 * @param {string} name
 * @param {string} value
 */
export function withUnit(name, value) {
  /** @type {[string, number][]} */
  const units = name.endsWith(".ms") ? [["d", 86_400_000], ["h", 3_600_000], ["m", 60_000], ["s", 1000]]
    : name.endsWith(".bytes") ? [["TB", 2 ** 40], ["GB", 2 ** 30], ["MB", 2 ** 20], ["KB", 2 ** 10]] : [];
  const number = Number(value);
  const unit = Number.isSafeInteger(number) && number > 0 && units.find(([, size]) => number % size === 0);
  return unit ? `${number / unit[1]}${unit[0]}` : "";
}

/**
 * The sum, or null if any part is unknown.
 * @param {(number | null)[]} values
 */
export function total(values) {
  return values.reduce((sum, value) => (sum === null || value === null ? null : sum + value), 0);
}

/**
 * @param {number} value
 * @param {number} digits
 */
function padded(value, digits = 2) {
  return String(value).padStart(digits, "0");
}

/**
 * The time of day in the browser's time zone.
 * @param {number} ms
 */
export function clock(ms) {
  const date = new Date(ms);
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map((part) => padded(part)).join(":");
}

/**
 * A record's timestamp in the browser's time zone. One that is negative or after the year 9999 stays a number.
 * @param {string | null} ms
 */
export function timestamp(ms) {
  if (ms === null) return UNKNOWN;
  const date = new Date(Number(ms));
  if (!(Number(ms) >= 0 && date.getFullYear() <= 9999)) return ms;
  const day = `${date.getFullYear()}-${padded(date.getMonth() + 1)}-${padded(date.getDate())}`;
  return `${day} ${clock(date.getTime())}.${padded(date.getMilliseconds(), 3)}`;
}

const browserZone = new Intl.DateTimeFormat().resolvedOptions().timeZone;
export const TIME_ZONE = browserZone && browserZone !== "Etc/Unknown" ? browserZone : "UTC";

/**
 * Turns RUNNING and PreparingRebalance into "Running" and "Preparing rebalance".
 * @param {string | null} state
 */
export function stateName(state) {
  const words = (state || "unknown").replace(/([a-z])([A-Z])/g, "$1 $2").replaceAll("_", " ");
  return words.charAt(0).toUpperCase() + words.slice(1).toLowerCase();
}

/**
 * Gives a glyph to control characters, which would be invisible, and to those that reverse the direction of the text.
 * @param {string} text
 */
export function visible(text) {
  return text.replace(/[\0-\x08\x0b-\x1f\x7f\u202a-\u202e\u2066-\u2069]/g, (character) => {
    const code = character.charCodeAt(0);
    if (code > 0x7f) return `‹U+${code.toString(16).toUpperCase()}›`;
    return code === 0x7f ? "␡" : String.fromCharCode(0x2400 + code);
  });
}

/**
 * @param {string} text
 * @param {string} search
 */
export function matches(text, search) {
  return text.toLowerCase().includes(search.toLowerCase());
}
