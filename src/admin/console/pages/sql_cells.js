// The cells of a query's result. Each is JSON as text, so numbers keep every digit.

/**
 * @param {string} cell
 * @returns {string}
 */
export function cellText(cell) {
  return cell.startsWith('"') ? JSON.parse(cell) : cell;
}

/** @param {string} cell */
export function isNumber(cell) {
  return /^-?\d/.test(cell);
}
