// The banners above every page, which say when the console, the cluster or Connect can't be reached.

/** @import { ApiError } from "./api.js" */
/** @import { Content } from "./preact.js" */
/** @import { Status } from "./types.js" */
import { clock, plural } from "./format.js";
import { html } from "./preact.js";

// A sample counts as late when it is this much older than the interval.
const LATE_SAMPLE_MS = 30_000;

/**
 * @param {"bad" | "warning"} tone
 * @param {string} title
 * @param {Content} detail
 */
function banner(tone, title, detail) {
  return html`<p key=${title} class="banner ${tone}" role=${tone === "bad" ? "alert" : "status"}><strong>${title}</strong> ${detail}</p>`;
}

/** @param {Status} status */
function clusterBanner({ cluster, now_ms, interval_ms }) {
  if (cluster.state === "starting") return banner("warning", "Connecting to the cluster.", cluster.bootstrap);
  if (cluster.state === "unreachable") {
    const lastSeen = cluster.sampled_ms ? `It last responded at ${clock(cluster.sampled_ms)}. ` : "";
    return banner("bad", "The cluster is unreachable.", `${lastSeen}Retrying ${cluster.bootstrap}. ${cluster.error ?? ""}`);
  }
  const ageMs = now_ms - (cluster.sampled_ms ?? now_ms);
  if (ageMs < interval_ms + LATE_SAMPLE_MS) return null;
  return banner("warning", "The cluster responds slowly.", `The figures are ${plural(Math.round(ageMs / 1000), "second")} old.`);
}

/**
 * @param {Status | null} status
 * @param {ApiError | null} error The failure of the last request for the status.
 * @returns {Content}
 */
export function banners(status, error) {
  if (error?.code === "login") {
    return banner("bad", "You are not logged in.", html`<button type="button" onClick=${() => location.reload()}>Log in</button>`);
  }
  if (error?.code === "no_response") return banner("bad", "The console is unreachable.", `${error.message} Retrying.`);
  if (error) return banner("bad", "The console refuses requests.", error.message);
  if (!status) return null;
  const unreachable = status.connect.filter((connect) => connect.state === "unreachable");
  return [
    clusterBanner(status),
    unreachable.map((connect) => banner("bad", `Connect at ${connect.url} is unreachable.`, connect.error)),
  ];
}
