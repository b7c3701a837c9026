// Runs the SQL page's statements, once or live.

/** @import { SqlResult, ViewChange } from "./types.js" */
import { asApiError, get, newId, post } from "./api.js";
import { delay } from "./poll.js";
import { useLayoutEffect, useRef, useState } from "./preact.js";

// Longer than the console's highest --query-timeout-ms.
const QUERY_TIMEOUT_MS = 3_700_000;
const CANCEL_RETRY_MS = 200;
const ROWS_TIMEOUT_MS = 10_000;
const LIVE_INTERVAL_MS = 500;
const RECONNECT_MS = 1000;

/**
 * @typedef {{ query: string, time_zone?: string, sample_all?: boolean, skip_bad_records?: boolean, connect?: number }} Request
 * @typedef {{ running?: boolean, live?: boolean, result?: SqlResult, interruption?: string, change?: ViewChange, seconds?: number, error?: string }} QueryState
 * @typedef {(state: QueryState) => void} Report
 */

/**
 * The request outlives the page, so that a closed tab ends its query.
 * @param {string} id
 */
async function sendCancel(id) {
  return (await post("sql/cancel", { id }, { keepalive: true }).catch(() => null))?.found;
}

/**
 * @param {Request} request
 * @param {AbortSignal} signal
 * @param {Report} report
 */
async function runOnce(request, signal, report) {
  const [id, began] = [newId(), performance.now()];
  let pending = true;
  signal.addEventListener("abort", async () => {
    // This request can overtake the query's own.
    while (pending && !(await sendCancel(id))) await new Promise((resolve) => setTimeout(resolve, CANCEL_RETRY_MS));
  });
  const answer = await post("sql", { ...request, id }, { timeoutMs: QUERY_TIMEOUT_MS }).finally(() => (pending = false));
  report("change" in answer ? answer : { result: answer, seconds: (performance.now() - began) / 1000 });
}

/**
 * Whether a live query has failed because the console or the cluster is away, whatever its error says.
 * @param {string} code
 */
async function isOutage(code) {
  if (["no_response", "unreachable", "starting"].includes(code)) return true;
  return (await get("status", {}).catch(() => null))?.cluster.state === "unreachable";
}

/**
 * Starts the query again after an outage, and when a hidden tab is shown: the console ends a query whose rows nobody asks for.
 * @param {Request} request
 * @param {AbortSignal} signal
 * @param {Report} report
 */
async function runLive(request, signal, report) {
  let id = "";
  /** @type {SqlResult | undefined} */
  let last;
  signal.addEventListener("abort", () => sendCancel(id));
  report({ running: true, live: true });
  while (!signal.aborted) {
    id = newId();
    try {
      await post("sql/follow", { ...request, connect: undefined, id });
      if (signal.aborted) return void sendCancel(id);
      for (let seen = 0; ; ) {
        await delay(LIVE_INTERVAL_MS, signal);
        const { version, result } = await get("sql/rows", { id, seen }, { timeoutMs: ROWS_TIMEOUT_MS });
        if (result && !signal.aborted) report({ running: true, live: true, result: (last = result) });
        seen = version;
      }
    } catch (error) {
      const { code, message } = asApiError(error);
      const goesOn = code === "ended" || (code === "busy" && last) || (await isOutage(code));
      if (signal.aborted) return;
      if (!goesOn) throw error;
      report({ running: true, live: true, result: last, interruption: code === "ended" ? "Starting the query again." : `${message} Reconnecting.` });
      await delay(RECONNECT_MS, signal);
      await sendCancel(id);
    }
  }
}

/** A new statement cancels the last one, and so does the end of the component or of the page. */
export function useQuery() {
  const [state, setState] = useState(/** @type {QueryState} */ ({}));
  const current = useRef(new AbortController());
  const run = (/** @type {Request} */ request, live = false) => {
    current.current.abort();
    const own = (current.current = new AbortController());
    /** @type {Report} */
    const report = (next) => void (current.current === own && setState(next));
    report({ running: true });
    (live ? runLive : runOnce)(request, own.signal, report).catch((error) => report({ error: asApiError(error).message }));
  };
  const cancel = () => {
    current.current.abort();
    setState((last) => (last.live ? { result: last.result } : last));
  };
  useLayoutEffect(() => {
    addEventListener("pagehide", cancel);
    return () => {
      removeEventListener("pagehide", cancel);
      current.current.abort();
    };
  }, []);
  const clear = () => {
    current.current.abort();
    current.current = new AbortController();
    setState({});
  };
  return { ...state, run, cancel, clear };
}
