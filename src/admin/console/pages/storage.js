// What the browser keeps for the pages. Its storage may be turned off or full, so everything here may be forgotten.

/** @typedef {"localStorage" | "sessionStorage"} Place The first lasts, and the second belongs to one tab. */

/**
 * The path tells apart the clusters of a console, and the consoles behind one proxy.
 * @param {string[]} name
 */
function storageKey([kind, ...rest]) {
  return JSON.stringify([kind, location.pathname, ...rest]);
}

/**
 * @param {Place} place
 * @param {string[]} name
 */
export function stored(place, name) {
  try {
    return window[place].getItem(storageKey(name));
  } catch {
    return null;
  }
}

/**
 * @param {Place} place
 * @param {string[]} name
 * @param {string | null} text Null removes the entry.
 */
export function store(place, name, text) {
  try {
    if (text === null) window[place].removeItem(storageKey(name));
    else window[place].setItem(storageKey(name), text);
  } catch {
    // The page works without it.
  }
}
