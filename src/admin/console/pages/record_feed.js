// A window on a topic's records that grows in both directions, and can follow the end of the topic.

/** @import { ApiError } from "./api.js" */
/** @import { KafkaRecord, RecordPage, RecordQuery } from "./types.js" */
import { asApiError, post } from "./api.js";
import { delay } from "./poll.js";
import { useEffect, useMemo, useState } from "./preact.js";

const PAGE_RECORDS = 50;
const TAIL_PAGE_RECORDS = 250;
const MAX_RECORDS = 500;
const TAIL_INTERVAL_MS = 1000;
const CATCH_UP_INTERVAL_MS = 200;

/** @typedef {"older" | "newer"} Direction */
/** @typedef {Pick<RecordPage, "records" | "older" | "newer">} Slice */
/**
 * @typedef {object} Feed
 * @property {Slice[]} slices Adjacent, and oldest first. Each has its cursors, so the window can shrink at either end.
 * @property {RecordPage | null} last The latest response.
 * @property {number} scanned The records scanned for all responses.
 * @property {boolean} loading
 * @property {ApiError | null} error
 */

/** @type {Feed} */
const EMPTY = { slices: [], last: null, scanned: 0, loading: true, error: null };

/**
 * Adds a response at one end of the window, and drops slices at the other end if there are too many records.
 * @param {Slice[]} slices
 * @param {RecordPage} page
 * @param {Direction} direction
 * @returns {Slice[]}
 */
function extend(slices, page, direction) {
  const result = direction === "newer" ? slices.toReversed() : [...slices];
  const [nearest] = result;
  if (nearest && page.records.length === 0) result[0] = { ...nearest, [direction]: page[direction] };
  else result.unshift(page);
  while (result.length > 1 && result.reduce((sum, slice) => sum + slice.records.length, 0) > MAX_RECORDS) result.pop();
  return direction === "newer" ? result.reverse() : result;
}

/**
 * The number of offsets between a response and the end of the topic.
 * @param {RecordPage} page
 */
export function offsetsBehind(page) {
  return page.partitions.reduce((sum, { end_offset, scanned_to }) => sum + BigInt(end_offset) - BigInt(scanned_to), 0n);
}

/**
 * @param {RecordQuery} query It must not change: give the component a key instead.
 * @param {boolean} tail
 */
export function useRecordFeed(query, tail) {
  const [feed, setFeed] = useState(EMPTY);

  const loader = useMemo(() => {
    let current = EMPTY;
    let pending = new AbortController();
    const update = (/** @type {Partial<Feed>} */ changes) => setFeed((current = { ...current, ...changes }));
    /**
     * Cancels the pending request, because two responses to one cursor would show their records twice.
     * @param {Direction} direction
     * @param {number} limit
     */
    const load = async (direction, limit) => {
      pending.abort();
      const { signal } = (pending = new AbortController());
      const cursor = current.slices.at(direction === "newer" ? -1 : 0)?.[direction];
      if (cursor === null) return current;
      const body = cursor === undefined ? { ...query, limit: PAGE_RECORDS } : { ...query, cursor, limit };
      update({ loading: true });
      try {
        const page = await post("records", body, { signal });
        if (signal.aborted) return current;
        const slices = extend(current.slices, page, direction);
        update({ slices, last: page, scanned: current.scanned + page.scanned, loading: false, error: null });
      } catch (error) {
        if (!signal.aborted) update({ loading: false, error: asApiError(error) });
      }
      return current;
    };
    const cancel = () => {
      pending.abort();
      update({ loading: false });
    };
    return { load, cancel, hasLoaded: () => current.last !== null };
  }, []);

  useEffect(() => {
    const stop = new AbortController();
    const follow = async () => {
      for (;;) {
        const { last, error } = await loader.load("newer", TAIL_PAGE_RECORDS);
        await delay(error || last?.stopped === "end" ? TAIL_INTERVAL_MS : CATCH_UP_INTERVAL_MS, stop.signal);
      }
    };
    if (tail) follow();
    else if (!loader.hasLoaded()) loader.load("newer", PAGE_RECORDS);
    return () => {
      stop.abort();
      loader.cancel();
    };
  }, [tail]);

  return {
    ...feed,
    /** @type {KafkaRecord[]} */
    records: feed.slices.flatMap((slice) => slice.records),
    hasOlder: Boolean(feed.slices[0]?.older),
    load: (/** @type {Direction} */ direction) => loader.load(direction, PAGE_RECORDS),
  };
}
