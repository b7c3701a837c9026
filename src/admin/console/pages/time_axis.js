// The ticks and the buckets of a time axis. A wall time is a zone's clock, counted in milliseconds as if it were UTC.

const [SECOND, MINUTE, HOUR, DAY] = [1000, 60_000, 3_600_000, 86_400_000];
const MONTH = 30.44 * DAY;
const STEPS = [
  ...[1, 10, 100, 500],
  ...[1, 2, 5, 10, 15, 30].flatMap((factor) => [factor * SECOND, factor * MINUTE]),
  ...[1, 2, 3, 6, 12].map((hours) => hours * HOUR),
  ...[1, 2, 7, 14].map((days) => days * DAY),
].sort((left, right) => left - right);
const MONTH_STEPS = [1, 2, 3, 6, ...[1, 2, 5, 10, 20, 50, 100, 500, 1000, 5000].map((years) => 12 * years)];
// Weeks begin on Mondays, and 1970 began on a Thursday.
const FIRST_MONDAY = 4 * DAY;

/**
 * Gives the function that turns an instant into its wall time.
 * @param {string} zone
 * @returns {(time: number) => number}
 */
export function wallClock(zone) {
  const format = new Intl.DateTimeFormat("en", { timeZone: zone, timeZoneName: "longOffset" });
  return (time) => {
    const [, sign = "+", hours = 0, minutes = 0, seconds = 0] = /GMT([+-])(\d+):(\d+)(?::(\d+))?/.exec(format.format(time)) ?? [];
    return time + (sign === "-" ? -1 : 1) * (Number(hours) * HOUR + Number(minutes) * MINUTE + Number(seconds) * SECOND);
  };
}

/**
 * "2026-01-31 12:05", with seconds only if it has any.
 * @param {number} wall
 */
export function wallText(wall) {
  return new Date(wall).toISOString().replace("T", " ").replace(/(:00)?\.000Z$|Z$/, "");
}

/**
 * The round wall times from `first` to `last`, and their distance.
 * @param {number} first
 * @param {number} last
 * @param {number} least The shortest distance.
 */
function roundTimes(first, last, least) {
  const step = STEPS.find((one) => one >= least);
  const walls = [];
  if (step) {
    const origin = step >= 7 * DAY ? FIRST_MONDAY : 0;
    for (let wall = origin + Math.ceil((first - origin) / step) * step; wall <= last; wall += step) walls.push(wall);
    return { walls, step };
  }
  const months = MONTH_STEPS.find((one) => one * MONTH >= least) ?? 120_000;
  const startOf = (/** @type {number} */ month) => new Date(0).setUTCFullYear(0, month, 1);
  for (let month = Math.floor((12 * new Date(first).getUTCFullYear()) / months) * months; startOf(month) <= last; month += months) {
    if (startOf(month) >= first) walls.push(startOf(month));
  }
  return { walls, step: months * MONTH };
}

/**
 * Ticks at round times of the zone. A time of day has its date below it wherever that changes.
 * @param {number} start
 * @param {number} end
 * @param {number} least The shortest distance between two ticks.
 * @param {(time: number) => number} wallOf
 * @returns {{ time: number, label: string, date: string }[]}
 */
export function timeTicks(start, end, least, wallOf) {
  const { walls, step } = roundTimes(wallOf(start), wallOf(end), least);
  const [from, to] = step >= 12 * MONTH ? [0, 4] : step >= MONTH ? [0, 7] : step >= DAY ? [0, 10] : [11, step >= MINUTE ? 16 : step >= SECOND ? 19 : 23];
  const offset = (/** @type {number} */ time) => wallOf(time) - time;
  const ticks = walls
    .map((wall) => ({ wall, time: wall - offset(wall - offset(wall)), text: new Date(wall).toISOString() }))
    // The clock skips an hour in spring.
    .filter(({ wall, time }) => wallOf(time) === wall && time >= start && time <= end);
  return ticks.map(({ time, text }, index) => {
    const date = text.slice(0, 10);
    return { time, label: text.slice(from, to), date: step < DAY && date !== ticks[index - 1]?.text.slice(0, 10) ? date : "" };
  });
}

/** @type {(left: number, right: number) => number} */
const commonDivisor = (left, right) => (right === 0 ? left : commonDivisor(right, left % right));

/**
 * The width that the query's only `date_trunc` or `time_bucket` gives its buckets, or null.
 * @param {string} query
 */
function widthInQuery(query) {
  const calls = [...query.matchAll(/(?:date_?trunc|time_bucket)\s*\(\s*(?:interval\s*)?'?(\d*)[\s']*([a-z]+?)s?\b/gi)];
  const [, factor, unit = ""] = calls[0] ?? [];
  const units = new Map([["second", SECOND], ["minute", MINUTE], ["hour", HOUR], ["day", DAY], ["week", 7 * DAY]]);
  return calls.length === 1 ? (Number(factor) || 1) * (units.get(unit.toLowerCase()) ?? 0) || null : null;
}

/**
 * The width of the buckets that these sorted times begin, or null if they look like the times of single events.
 * @param {number[]} times
 * @param {(time: number) => number} wallOf
 * @param {string} query The distances between a few rows may all be several buckets.
 */
export function bucketWidth(times, wallOf, query) {
  const distances = (/** @type {number[]} */ all) => all.slice(1).map((one, index) => Math.abs(one - (all[index] ?? one)));
  const walls = times.map(wallOf);
  if (walls.every((wall) => wall % DAY === 0 && new Date(wall).getUTCDate() === 1)) {
    const months = walls.map((wall) => 12 * new Date(wall).getUTCFullYear() + new Date(wall).getUTCMonth());
    return distances(months).reduce(commonDivisor, 0) * MONTH;
  }
  // Days follow the zone's clock, and short buckets may not.
  const width = Math.max(distances(walls).reduce(commonDivisor, 0), distances(times).reduce(commonDivisor, 0));
  const named = widthInQuery(query);
  if (named && width % named === 0) return named;
  if (width < SECOND) return null;
  // Nobody counts in buckets of 7 minutes or 3 days.
  return DAY % width === 0 || width === 7 * DAY ? width : ([DAY, HOUR, MINUTE, SECOND].find((unit) => width % unit === 0) ?? null);
}
