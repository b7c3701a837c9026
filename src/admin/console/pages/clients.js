// The traffic of each user and of each client.

/** @import { PageProps } from "./router.js" */
/** @import { ClientTraffic, Overview, UserTraffic } from "./types.js" */
import { bytes, count, matches } from "./format.js";
import { useResource } from "./poll.js";
import { html } from "./preact.js";
import { href } from "./router.js";
import { table } from "./table.js";
import { card, loaded, notice, pageHeader, searchBox, userText } from "./widgets.js";

const byteRate = (/** @type {number | null} */ value) => `${bytes(value)}/s`;
const perMinute = (/** @type {number | null} */ value) => `${count(value)}/min`;
const pauses = (/** @type {number | null} */ value) => (value ? `${count(value)} ms/s` : "no");

/**
 * @param {UserTraffic | ClientTraffic} a
 * @param {UserTraffic | ClientTraffic} b
 */
function busiestFirst(a, b) {
  return b.written_bytes_per_second - a.written_bytes_per_second || b.read_bytes_per_second - a.read_bytes_per_second;
}

/** @param {Overview["user_findings"]} findings */
export function userNotice(findings) {
  const line = (/** @type {{ user: string, text: string }} */ { user, text }) =>
    html`<span>The user <a href=${href("clients", { q: user })}>${userText(user)}</a> ${text}.</span>`;
  return notice("warning", "Users to check", findings.map(line));
}

/**
 * @param {UserTraffic[]} users
 * @param {string} search
 */
function userTable(users, search) {
  return table({
    label: "Traffic by user",
    rows: users.filter((user) => matches(user.name, search)).sort(busiestFirst),
    rowKey: (user) => user.name,
    empty: search ? "No user matches the search." : "No user's traffic is known.",
    filter: search,
    columns: [
      { title: "User", sort: (user) => user.name, cell: (user) => userText(user.name) },
      { title: "Writes", number: (user) => user.written_bytes_per_second, format: byteRate },
      { title: "Reads", number: (user) => user.read_bytes_per_second, format: byteRate },
      { title: "Requests", number: (user) => user.requests_per_minute, format: perMinute },
      { title: "Throttled", number: (user) => user.throttled_ms_per_second, format: pauses },
      { title: "New producer ids", number: (user) => user.producer_ids_per_minute, format: perMinute },
    ],
  });
}

/**
 * @param {ClientTraffic[]} clients
 * @param {string} search
 */
function clientTable(clients, search) {
  return table({
    label: "Traffic by client",
    rows: clients.filter((one) => [one.user, one.client_id, one.address].some((text) => matches(text, search))).sort(busiestFirst),
    rowKey: (one) => JSON.stringify([one.user, one.client_id, one.address, one.software]),
    empty: search ? "No connected client matches the search." : "No client is known.",
    filter: search,
    columns: [
      { title: "User", sort: (one) => one.user, cell: (one) => userText(one.user) },
      { title: "Client", sort: (one) => one.client_id, cell: (one) => userText(one.client_id) },
      { title: "Address", sort: (one) => one.address, cell: (one) => one.address },
      { title: "Software", sort: (one) => one.software, cell: (one) => userText(one.software ?? "unknown") },
      { title: "Connections", number: (one) => one.connections },
      { title: "Writes", number: (one) => one.written_bytes_per_second, format: byteRate },
      { title: "Reads", number: (one) => one.read_bytes_per_second, format: byteRate },
      { title: "Throttled", number: (one) => one.throttled_ms_per_second, format: pauses },
    ],
  });
}

/** @param {PageProps} props */
export function ClientsPage({ parameters }) {
  const search = parameters.get("q") ?? "";
  return [
    pageHeader({ title: "Clients", actions: searchBox("Search clients", parameters) }),
    loaded(useResource("clients"), ({ users, clients }) => [
      userNotice(users.flatMap(({ name, findings }) => findings.map((text) => ({ user: name, text })))),
      card("Users", userTable(users, search)),
      card("Connected clients", clientTable(clients, search)),
    ]),
  ];
}
