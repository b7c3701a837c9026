// Compares two texts line by line.

// The table of the longest common subsequence has a cell for each pair of lines.
const MAX_CELLS = 4_000_000;

/** @typedef {{ kind: "same" | "removed" | "added", text: string }} DiffLine */

/**
 * The fewest changes that turn `before` into `after`. Very long differing parts count as replaced whole.
 * @param {string[]} before
 * @param {string[]} after
 * @returns {DiffLine[]}
 */
export function diffLines(before, after) {
  const shorter = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  while (head < shorter && before[head] === after[head]) head++;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const [left, right] = [before.slice(head, before.length - tail), after.slice(head, after.length - tail)];

  const width = right.length + 1;
  const common = new Uint32Array(left.length * right.length <= MAX_CELLS ? (left.length + 1) * width : 0);
  const commonFrom = (/** @type {number} */ i, /** @type {number} */ j) => common[i * width + j] ?? 0;
  for (let i = left.length - 1; i >= 0 && common.length > 0; i--) {
    for (let j = right.length - 1; j >= 0; j--) {
      common[i * width + j] = left[i] === right[j] ? commonFrom(i + 1, j + 1) + 1 : Math.max(commonFrom(i + 1, j), commonFrom(i, j + 1));
    }
  }
  /** @type {(text: string) => DiffLine} */
  const same = (text) => ({ kind: "same", text });
  const lines = before.slice(0, head).map(same);
  for (let i = 0, j = 0; i < left.length || j < right.length; ) {
    const [old, next] = [left[i], right[j]];
    if (old !== undefined && old === next) {
      lines.push(same(old));
      i++;
      j++;
    } else if (old !== undefined && (next === undefined || commonFrom(i + 1, j) >= commonFrom(i, j + 1))) {
      lines.push({ kind: "removed", text: old });
      i++;
    } else {
      lines.push({ kind: "added", text: next ?? "" });
      j++;
    }
  }
  return lines.concat(before.slice(before.length - tail).map(same));
}
