// The login to the cluster, and the logout. Both load the page again, so nothing of the last user stays in it.

/** @import { LoginMethods } from "./types.js" */
import { asApiError, post } from "./api.js";
import { textField, useFields } from "./forms.js";
import { html, useState } from "./preact.js";
import { href } from "./router.js";
import { control, errorMessage, userText } from "./widgets.js";

/**
 * Each cluster has its own address and its own login, so nothing of one stays in the pages of another.
 * @param {LoginMethods | null} methods
 * @param {string} page The page to open in the other cluster.
 */
export function clusterChoice(methods, page = "overview") {
  if (!methods?.cluster) return null;
  const onChange = (/** @type {Event} */ event) => {
    const name = control(event).value;
    // The browser may show this page again from its history.
    control(event).value = methods.cluster ?? "";
    location.assign(`../${name}/${href(page)}`);
  };
  return html`
    <select key="cluster" aria-label="Cluster" value=${methods.cluster} onChange=${onChange}>
      ${methods.clusters.map((name) => html`<option value=${name}>${name}</option>`)}
    </select>`;
}

/** @param {{ methods: LoginMethods }} props */
export function LoginPage({ methods }) {
  const { values, bind } = useFields({ user: "", password: "" });
  const [outcome, setOutcome] = useState({ pending: false, error: "" });
  const onSubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    setOutcome({ pending: true, error: "" });
    await post("login", values).then(
      () => location.reload(),
      (error) => setOutcome({ pending: false, error: asApiError(error).message }),
    );
  };
  return html`
    <div>
      <form class="card card-body stack login" onSubmit=${onSubmit}>
        <span class="brand"><img src="icon.svg" alt="" />moldau</span>
        <h1>Log in</h1>
        ${clusterChoice(methods)}
        ${methods.password && [
          textField("Kafka user", { required: true, autocomplete: "username", ...bind("user") }),
          textField("Password", { required: true, type: "password", autocomplete: "current-password", ...bind("password") }),
          outcome.error && errorMessage(outcome.error),
          html`<button key="submit" type="submit" class="primary" disabled=${outcome.pending}>Log in</button>`,
        ]}
        ${methods.oidc && html`<a class="button ${methods.password ? "" : "primary"}" href="oidc/login">Use single sign-on</a>`}
      </form>
    </div>`;
}

/** @param {string} user */
export function userMenu(user) {
  const logOut = () => post("logout", {}).finally(() => location.reload());
  return html`<span class="user">${userText(user)}</span><button type="button" class="link" onClick=${logOut}>Log out</button>`;
}
