// The dialogs that add and remove ACLs and SCRAM users.

/** @import { Acl } from "./types.js" */
import { post } from "./api.js";
import { visible } from "./format.js";
import { ActionDialog, choiceField, fieldRow, lossNotice, textField, useFields } from "./forms.js";
import { h, html, useState } from "./preact.js";

/** @typedef {{ close: () => void }} Callbacks */

/** @type {Record<string, string[]>} */
const OPERATIONS = {
  Topic: ["Read", "Write", "Describe", "Create", "Delete", "Alter", "DescribeConfigs", "AlterConfigs", "All"],
  Group: ["Read", "Describe", "Delete", "DescribeConfigs", "AlterConfigs", "All"],
  Cluster: ["Describe", "Create", "Alter", "DescribeConfigs", "AlterConfigs", "ClusterAction", "IdempotentWrite", "All"],
  TransactionalId: ["Write", "Describe", "All"],
};

/**
 * @param {string[]} names
 * @returns {[string, string][]}
 */
const plainChoices = (names) => names.map((name) => [name, name]);

/** @param {Acl} acl */
export function resourceText({ resource, pattern, name }) {
  if (resource === "Cluster") return "the cluster";
  if (pattern === "Prefixed") return `every ${resource} that begins with ${name}`;
  return name === "*" ? `every ${resource}` : `${resource} ${name}`;
}

/** @param {Callbacks} props */
export function CreateAclDialog({ close }) {
  const { values, bind } = useFields({ user: "", host: "*", permission: "Allow", resource: "Topic", pattern: "Literal", name: "" });
  const [checked, setChecked] = useState(/** @type {string[]} */ ([]));
  const offered = OPERATIONS[values.resource] ?? [];
  const operations = offered.filter((operation) => checked.includes(operation));
  const isCluster = values.resource === "Cluster";
  /** @param {string} operation */
  const box = (operation) => {
    const toggle = () => setChecked((previous) => (previous.includes(operation) ? previous.filter((one) => one !== operation) : [...previous, operation]));
    return html`<label key=${operation} class="checkbox"><input type="checkbox" checked=${checked.includes(operation)} onChange=${toggle} />${operation}</label>`;
  };
  const body = [
    fieldRow(
      textField("User", { required: true, ...bind("user") }, "A name, or * for all."),
      textField("Host", { required: true, ...bind("host") }, "An IP address, or * for all."),
      choiceField("Permission", bind("permission"), plainChoices(["Allow", "Deny"])),
    ),
    fieldRow(
      choiceField("Resource", bind("resource"), plainChoices(Object.keys(OPERATIONS))),
      !isCluster && choiceField("Match", bind("pattern"), [["Literal", "This name"], ["Prefixed", "This prefix"]]),
      !isCluster && textField("Name", { required: true, ...bind("name") }),
    ),
    html`<fieldset class="actions"><legend>Operations</legend>${offered.map(box)}</fieldset>`,
    values.permission === "Deny" && lossNotice("A denial wins over every ACL that allows, at once, and also for you unless you are a super user."),
  ];
  const send = async () => {
    const { host, permission, resource } = values;
    const user = values.user.trim();
    const place = isCluster ? { pattern: "Literal", name: "kafka-cluster" } : { pattern: values.pattern, name: values.name.trim() };
    const principal = user.startsWith("User:") ? user : `User:${user}`;
    await post("acl/create", { principal, host: host.trim(), permission, resource, operations, ...place });
  };
  return h(ActionDialog, { title: "New ACL", verb: "Add", body, send, close, ready: operations.length > 0 });
}

/** @param {Callbacks & { acl: Acl }} props */
export function DeleteAclDialog({ acl, close }) {
  const effect = acl.permission === "Allow" ? "will lose the right" : "will no longer be denied";
  const from = acl.host === "*" ? "" : `, from ${acl.host}`;
  const body = lossNotice(visible(`${acl.principal} ${effect} ${acl.operation} on ${resourceText(acl)}${from}, unless another ACL applies.`));
  const send = async () => {
    await post("acl/delete", { ...acl, confirm: acl.principal });
  };
  return h(ActionDialog, { title: "Remove the ACL", verb: "Remove", body, send, close, confirm: acl.principal });
}

/**
 * Creates a user, or with `name` changes that user's password.
 * @param {Callbacks & { name?: string }} props
 */
export function PasswordDialog({ name, close }) {
  const { values, bind } = useFields({ name: "", password: "", repeated: "" });
  const secret = { type: "password", autocomplete: "new-password", required: true };
  const body = [
    name === undefined && textField("Name", { required: true, ...bind("name") }),
    fieldRow(textField("Password", { ...secret, ...bind("password") }), textField("Password again", { ...secret, ...bind("repeated") })),
    name !== undefined && lossNotice("Clients with the old password can't connect again."),
  ];
  const send = async () => {
    const { password } = values;
    if (password !== values.repeated) throw new Error("The two passwords differ.");
    if (name === undefined) await post("user/create", { name: values.name.trim(), password });
    else await post("user/password", { name, password, confirm: name });
  };
  const [title, verb] = name === undefined ? ["New user", "Create"] : ["Change the password", "Change"];
  return h(ActionDialog, { title, verb, body, send, close, confirm: name });
}

/** @param {Callbacks & { name: string }} props */
export function DeleteUserDialog({ name, close }) {
  const body = lossNotice("The user's clients can't connect again. Its ACLs stay, and apply to a new user with this name.");
  const send = async () => {
    await post("user/delete", { name, confirm: name });
  };
  return h(ActionDialog, { title: "Delete the user", verb: "Delete", body, send, close, confirm: name });
}
