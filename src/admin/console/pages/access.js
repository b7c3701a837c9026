// The cluster's ACLs and SCRAM users.

/** @import { PageProps } from "./router.js" */
/** @import { Acl } from "./types.js" */
import { CreateAclDialog, DeleteAclDialog, DeleteUserDialog, PasswordDialog, resourceText } from "./access_dialogs.js";
import { matches } from "./format.js";
import { ChangeButton } from "./forms.js";
import { useResource } from "./poll.js";
import { h, html } from "./preact.js";
import { useRights } from "./rights.js";
import { href } from "./router.js";
import { table } from "./table.js";
import { badge, card, loaded, pageHeader, searchBox, userText } from "./widgets.js";

/** @param {{ search: string }} props */
function Acls({ search }) {
  const resource = useResource("acls");
  const denial = useRights("cluster")("Alter");
  /** @param {Acl} acl */
  const remove = (acl) => h(ChangeButton, { label: "Remove", denial, dialog: (close) => h(DeleteAclDialog, { acl, close }) });
  const list = loaded(resource, ({ acls }) => table({
    label: "ACLs",
    rows: acls.filter((acl) => matches(acl.principal, search) || matches(acl.name, search)),
    rowKey: (acl) => JSON.stringify(acl),
    empty: search ? "No ACL matches the search." : "There are no ACLs.",
    filter: search,
    columns: [
      { title: "Principal", sort: (acl) => acl.principal, cell: (acl) => userText(acl.principal) },
      { title: "Permission", sort: (acl) => acl.permission, cell: (acl) => badge(acl.permission === "Allow" ? "good" : "bad", acl.permission) },
      { title: "Operation", sort: (acl) => acl.operation, cell: (acl) => acl.operation },
      { title: "On", sort: resourceText, cell: (acl) => userText(resourceText(acl)) },
      { title: "Host", sort: (acl) => acl.host, cell: (acl) => userText(acl.host) },
      { title: "Actions", numeric: true, cell: remove },
    ],
  }));
  return card("ACLs", list, h(ChangeButton, { label: "New ACL", denial, primary: true, dialog: (close) => h(CreateAclDialog, { close }) }));
}

/** @param {{ search: string }} props */
function Users({ search }) {
  const resource = useResource("users");
  const denial = useRights("cluster")("Alter");
  /** @param {{ name: string }} user */
  const buttons = ({ name }) => [
    h(ChangeButton, { label: "Change password", denial, dialog: (close) => h(PasswordDialog, { name, close }) }),
    h(ChangeButton, { label: "Delete", denial, dialog: (close) => h(DeleteUserDialog, { name, close }) }),
  ];
  const list = loaded(resource, ({ users }) => table({
    label: "Users",
    rows: users.filter((user) => matches(user.name, search)),
    rowKey: (user) => user.name,
    empty: search ? "No user matches the search." : "There are no SCRAM users.",
    filter: search,
    columns: [
      { title: "Name", sort: (user) => user.name, cell: ({ name }) => html`<a class="name" href=${href("access", { q: `User:${name}` })}>${userText(name)}</a>` },
      { title: "Mechanisms", cell: (user) => user.mechanisms.join(", ") },
      { title: "Actions", numeric: true, cell: buttons },
    ],
  }));
  return card("Users", list, h(ChangeButton, { label: "New user", denial, primary: true, dialog: (close) => h(PasswordDialog, { close }) }));
}

/** @param {PageProps} props */
export function AccessPage({ parameters }) {
  const showsUsers = parameters.get("tab") === "users";
  const search = parameters.get("q") ?? "";
  return html`
    ${pageHeader({ title: "Access", actions: searchBox(showsUsers ? "Search users" : "Search ACLs", parameters) })}
    <nav class="tabs" aria-label="Access">
      <a href=${href("access")} aria-current=${showsUsers ? null : "page"}>ACLs</a>
      <a href=${href("access", { tab: "users" })} aria-current=${showsUsers ? "page" : null}>Users</a>
    </nav>
    ${showsUsers ? h(Users, { search }) : h(Acls, { search })}`;
}
