// Requests to the console's JSON API.

/** @import { GetRoutes, Parameters, PostRoutes } from "./types.js" */

const DEFAULT_TIMEOUT_MS = 120_000;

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
 * @template {keyof PostRoutes} Route
 * @param {Route} route
 * @param {object} body
 * @param {RequestOptions} options
 * @returns {Promise<PostRoutes[Route]>}
 */
export function post(route, body, options = {}) {
  return request(route, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) }, options);
}
