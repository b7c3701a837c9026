// Hooks that load data from the API and keep it fresh.

/** @import { GetRoutes, Parameters, Status } from "./types.js" */
/** @import { ApiError } from "./api.js" */
import { CHANGE_EVENT, asApiError, get, queryString } from "./api.js";
import { createContext, useContext, useEffect, useRef, useState } from "./preact.js";

const MIN_INTERVAL_MS = 250;
const MAX_INTERVAL_MS = 5000;

/** The last status received. The pages are rendered only once there is one. */
export const StatusContext = createContext(/** @type {Status | null} */ (null));

export function useStatus() {
  const status = useContext(StatusContext);
  if (!status) throw new Error("A page was rendered without a status.");
  return status;
}

/**
 * Polls as often as the console samples the cluster, within limits.
 * @param {Status | null} status
 */
export function pollInterval(status) {
  return Math.min(Math.max(status?.interval_ms ?? 1000, MIN_INTERVAL_MS), MAX_INTERVAL_MS);
}

/**
 * Resolves after `ms`, but not while the browser's tab is hidden, and never once `signal` is aborted.
 * @param {number} ms
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
export function delay(ms, signal) {
  return new Promise((resolve) => {
    const resolveIfVisible = () => {
      if (signal.aborted) return;
      if (document.hidden) document.addEventListener("visibilitychange", resolveIfVisible, { once: true });
      else resolve();
    };
    setTimeout(resolveIfVisible, ms);
  });
}

/** The number of changes that the pages have tried since the component appeared. What it has loaded before the last one is stale. */
export function useChanges() {
  const [changes, setChanges] = useState(0);
  useEffect(() => {
    const add = () => setChanges((count) => count + 1);
    addEventListener(CHANGE_EVENT, add);
    return () => removeEventListener(CHANGE_EVENT, add);
  }, []);
  return changes;
}

/**
 * `data` and `error` are both null until the first response. An error discards the data, so nothing stale looks current.
 * @template T
 * @typedef {{ data: T | null, error: ApiError | null, current: boolean, reload: () => void }} Resource
 */

/**
 * Loads a route, and again after every poll interval. A result belongs to its parameters, and to the changes before it. When either
 * differs, the old data stays until the response, and `current` is false.
 * @template {keyof GetRoutes} Route
 * @param {Route} route
 * @param {Parameters} parameters
 * @param {{ once?: boolean, until?: (data: GetRoutes[Route]) => boolean, intervalMs?: number, timeoutMs?: number }} options
 *   For forms and previews: after the first response, or the first that `until` accepts, only `reload` loads it again.
 * @returns {Resource<GetRoutes[Route]>}
 */
export function useResource(route, parameters = {}, { once = false, until, intervalMs, timeoutMs } = {}) {
  const defaultIntervalMs = pollInterval(useContext(StatusContext));
  const interval = intervalMs ?? defaultIntervalMs;
  const [result, setResult] = useState(/** @type {Pick<Resource<GetRoutes[Route]>, "data" | "error">} */ ({ data: null, error: null }));
  const [reloads, setReloads] = useState(0);
  const changes = useChanges();
  const request = JSON.stringify([route + queryString(parameters), reloads, once || until ? 0 : changes]);
  const answered = useRef("");

  useEffect(() => {
    const abort = new AbortController();
    const { signal } = abort;
    (async () => {
      for (;;) {
        const next = await get(route, parameters, { signal, timeoutMs }).then(
          (data) => ({ data, error: null }),
          (error) => ({ data: null, error: asApiError(error) }),
        );
        if (signal.aborted) return;
        answered.current = request;
        setResult(next);
        if (once || (next.data && until?.(next.data))) return;
        await delay(interval, signal);
      }
    })();
    return () => abort.abort();
  }, [request, once ? 0 : interval]);

  return { ...result, current: answered.current === request, reload: () => setReloads((count) => count + 1) };
}
