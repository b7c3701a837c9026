// A line chart of a group's lag. Samples with an unknown lag leave a gap.

/** @import { History } from "./types.js" */
import { clock, count, shortCount } from "./format.js";
import { html, useState } from "./preact.js";
import { useWidth } from "./use_width.js";
import { placeholder } from "./widgets.js";

const HEIGHT = 200;
const MARGIN = { top: 12, right: 8, bottom: 26, left: 48 };
const GRID_LINES = 4;

/** @typedef {{ time: number, lag: number }} Sample */

/**
 * The smallest of 1, 2, 5, 10, 20, … that is at least `least`.
 * @param {number} least
 */
function roundStep(least) {
  const power = 10 ** Math.floor(Math.log10(Math.max(least, 1)));
  return power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
}

/**
 * Splits the history at unknown values.
 * @param {History} history
 */
function knownRuns(history) {
  /** @type {Sample[][]} */
  const runs = [[]];
  for (const [time, lag] of history) {
    if (lag === null) runs.push([]);
    else runs.at(-1)?.push({ time, lag });
  }
  return runs.filter((run) => run.length > 0);
}

/** @param {{ history: History }} props */
export function LagChart({ history }) {
  const { ref, width } = useWidth();
  const [pointerX, setPointerX] = useState(/** @type {number | null} */ (null));
  const runs = knownRuns(history);
  const samples = runs.flat();
  const latest = samples.at(-1);

  const draw = (/** @type {Sample} */ last) => {
    const end = history.at(-1)?.[0] ?? last.time;
    const start = Math.min(history[0]?.[0] ?? end, end - 10_000);
    const peak = Math.max(...samples.map((sample) => sample.lag));
    const step = roundStep(peak / GRID_LINES);
    const x = (/** @type {number} */ time) => MARGIN.left + ((time - start) / (end - start)) * (width - MARGIN.left - MARGIN.right);
    const y = (/** @type {number} */ lag) => MARGIN.top + (1 - lag / (step * GRID_LINES)) * (HEIGHT - MARGIN.top - MARGIN.bottom);
    const distance = (/** @type {Sample} */ sample) => Math.abs(x(sample.time) - (pointerX ?? width));
    const marked = samples.reduce((best, sample) => (distance(sample) < distance(best) ? sample : best));

    const grid = Array.from({ length: GRID_LINES + 1 }, (_, index) => html`
      <line x1=${MARGIN.left} x2=${width - MARGIN.right} y1=${y(index * step)} y2=${y(index * step)} />
      <text x=${MARGIN.left - 8} y=${y(index * step) + 4} text-anchor="end">${shortCount(index * step)}</text>`);
    const times = ["start", "middle", "end"].map((anchor, index) => {
      const time = start + ((end - start) * index) / 2;
      return html`<text x=${x(time)} y=${HEIGHT - 6} text-anchor=${anchor}>${clock(time)}</text>`;
    });
    const lines = runs.map((run) => {
      const line = `M${run.map(({ time, lag }) => `${x(time).toFixed(1)} ${y(lag).toFixed(1)}`).join("L")}`;
      return html`<path class="area" d="${line}V${y(0)}H${x(run[0]?.time ?? start)}z" /><path class="line" d="${line}h0" />`;
    });
    const onPointerMove = (/** @type {PointerEvent} */ event) =>
      setPointerX(event.clientX - (ref.current?.getBoundingClientRect().left ?? 0));
    return html`
      <p class="readout"><b>${count(marked.lag)}</b> at ${clock(marked.time)}</p>
      <svg width=${width} height=${HEIGHT} role="img" onPointerMove=${onPointerMove} onPointerLeave=${() => setPointerX(null)}
           aria-label="Lag since ${clock(start)}: peak ${count(peak)}, latest ${count(last.lag)}">
        ${grid}${times}${lines}
        <circle cx=${x(marked.time)} cy=${y(marked.lag)} r="4" />
      </svg>`;
  };

  return html`
    <div class="card-body">
      <div class="chart" ref=${ref}>${latest ? width > 0 && draw(latest) : placeholder("No lag has been measured yet.")}</div>
    </div>`;
}
