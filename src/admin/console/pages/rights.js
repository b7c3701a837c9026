// The user's rights, by which the pages disable buttons. The cluster checks each change itself.

import { useResource, useStatus } from "./poll.js";

const RIGHTS_INTERVAL_MS = 30_000;

/**
 * Gives a function that says why an operation isn't allowed. It returns null if it is, or if that is unknown.
 * @param {"cluster" | "topic" | "group"} of
 * @param {string} [name]
 * @returns {(operation: string) => string | null}
 */
export function useRights(of, name) {
  const operations = useResource("rights", { of, name }, { intervalMs: RIGHTS_INTERVAL_MS }).data?.operations;
  return (operation) => (!operations || operations.includes(operation) ? null : `You need the right ${operation} on this ${of}.`);
}

/** Connect knows none of the cluster's users, so the console asks for Alter on the cluster if it acts as one of them. */
export function useConnectDenial() {
  const denial = useRights("cluster")("Alter");
  return useStatus().user === null ? null : denial;
}
