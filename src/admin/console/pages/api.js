// Requests to the console's JSON API.

/** @import { GetRoutes, Parameters, PostRoutes } from "./types.js" */

const DEFAULT_TIMEOUT_MS = 120_000;
/** All other POST routes make changes. */
const QUESTIONS = new Set(["login", "logout", "records", "sql", "sql/follow", "sql/cancel", "connector/validate"]);
/** The window gets this event after each attempt at a change. */
export const CHANGE_EVENT = "moldau-change";

/**
 * The last change, if its response was lost.
 * @type {{ request: string, key: string, sentMs: number } | null}
 */
let unanswered = null;

export function newId() {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}

export class ApiError extends Error {
  /**
   * @param {string} code The API's error code, or "no_response" if the console itself didn't respond.
   * @param {string} message
   */
  constructor(code, message) {
    super(message);
    this.code = code;
  }
}

/** @param {unknown} error */
export function asApiError(error) {
  return error instanceof ApiError ? error : new ApiError("page", String(error));
}

/** @param {Parameters} parameters */
export function queryString(parameters) {
  const pairs = Object.entries(parameters).flatMap(([name, value]) =>
    value == null ? [] : [`${encodeURIComponent(name)}=${encodeURIComponent(value)}`],
  );
  return pairs.length > 0 ? `?${pairs.join("&")}` : "";
}

/**
 * @typedef {{ signal?: AbortSignal, timeoutMs?: number, keepalive?: boolean }} RequestOptions
 *
 * @param {string} path
 * @param {RequestInit} init
 * @param {RequestOptions} options
 */
async function request(path, init, { signal, timeoutMs = DEFAULT_TIMEOUT_MS, keepalive }) {
  const timeout = AbortSignal.timeout(timeoutMs);
  // Built from the origin, because fetch refuses a URL that inherits "user:password@" from the address bar.
  const url = new URL(`api/${path}`, location.origin + location.pathname);
  let response, text;
  try {
    response = await fetch(url, { ...init, keepalive, cache: "no-store", signal: AbortSignal.any(signal ? [signal, timeout] : [timeout]) });
    text = await response.text();
  } catch {
    const reason = timeout.aborted ? `didn't respond within ${timeoutMs / 1000} seconds` : "doesn't respond";
    throw new ApiError("no_response", `The console ${reason}.`);
  }
  let body;
  try {
    body = JSON.parse(text);
  } catch {
    // For example a proxy's error page.
    const code = response.status === 401 ? "login" : "no_response";
    throw new ApiError(code, `The response (HTTP ${response.status}) didn't come from the console.`);
  }
  if (response.ok) return body;
  throw new ApiError(body?.error?.code ?? "no_response", body?.error?.message ?? `The request failed (HTTP ${response.status}).`);
}

/**
 * @template {keyof GetRoutes} Route
 * @param {Route} route
 * @param {Parameters} parameters
 * @param {RequestOptions} options
 * @returns {Promise<GetRoutes[Route]>}
 */
export function get(route, parameters, options = {}) {
  return request(route + queryString(parameters), {}, options);
}

/**
 * A change that is sent again after a lost response is made only once.
 * @template {keyof PostRoutes} Route
 * @param {Route} route
 * @param {object} body
 * @param {RequestOptions} options
 * @returns {Promise<PostRoutes[Route]>}
 */
export async function post(route, body, options = {}) {
  const init = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  if (QUESTIONS.has(route)) return request(route, init, options);
  const repeated = unanswered?.request === route + init.body ? unanswered : null;
  const attempt = repeated ?? { request: route + init.body, key: newId(), sentMs: Date.now() };
  const age = repeated && { "Idempotency-Age": String(Date.now() - repeated.sentMs) };
  unanswered = null;
  try {
    return await request(route, { ...init, headers: { ...init.headers, "Idempotency-Key": attempt.key, ...age } }, options);
  } catch (error) {
    const { code, message } = asApiError(error);
    if (code === "no_response" || code === "pending") unanswered = attempt;
    if (code !== "no_response") throw error;
    throw new ApiError(code, `${message} The change may have been made. If you try again, it won't be made twice.`);
  } finally {
    dispatchEvent(new Event(CHANGE_EVENT));
  }
}
