// The address of a page is the URL's fragment: #/topic?name=orders.

/** @import { Parameters } from "./types.js" */
import { queryString } from "./api.js";
import { useLayoutEffect, useState } from "./preact.js";

/** @typedef {{ page: string, parameters: URLSearchParams }} Route */
/** @typedef {{ parameters: URLSearchParams }} PageProps */

/** @returns {Route} */
function currentRoute() {
  const [, page = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { page: page || "overview", parameters: new URLSearchParams(query) };
}

export function useRoute() {
  const [route, setRoute] = useState(currentRoute);
  useLayoutEffect(() => {
    const update = () => setRoute(currentRoute());
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  return route;
}

/**
 * @param {string} page
 * @param {Parameters} parameters
 */
export function href(page, parameters = {}) {
  return `#/${page}${queryString(parameters)}`;
}

/**
 * Changes parameters of the current page. An empty value removes the parameter.
 * @param {Record<string, string>} changes
 * @param {boolean} isNewEntry Whether Back returns to the present address.
 */
export function setParameters(changes, isNewEntry = false) {
  const { page, parameters } = currentRoute();
  for (const [name, value] of Object.entries(changes)) {
    if (value === "") parameters.delete(name);
    else parameters.set(name, value);
  }
  const url = location.href.split("#")[0] + href(page, Object.fromEntries(parameters));
  history[isNewEntry ? "pushState" : "replaceState"](null, "", url);
  dispatchEvent(new HashChangeEvent("hashchange"));
}
