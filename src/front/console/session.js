// Signing in and out. A page serves only one user: it is loaded anew for the next one, so no view
// has to forget anything.

import { onRejection, setLogin } from "./api.js";
import { byId, fieldsOf, onSubmit, render } from "./dom.js";
import { openTab } from "./tabs.js";

/**
 * @typedef {object} SessionHooks
 * @property {() => Promise<boolean>} start  returns false if the node rejects the credentials
 * @property {() => Promise<void>} finish  the user's last requests
 */
/** @typedef {{reason: string, isOptional?: boolean}} LoginForm */

/** @type {SessionHooks} */
let hooks;
/** @type {?string} */
let user = null;
/** @type {"login" | "active" | "ended"} */
let phase = "login";

export const isSignedIn = () => user !== null;
export const offerLogin = () => { byId("account").hidden = false; };

/** @type {(form: LoginForm) => void} */
function showLogin({ reason, isOptional }) {
  byId("health").className = "badge warn";
  render(byId("health"), "signed out");
  render(byId("login-reason"), reason);
  byId("login-cancel").hidden = !isOptional;
  byId("login").hidden = false;
}

// The next page opens with `form`, or without one as an anonymous user.
/** @type {(form: ?LoginForm) => Promise<void>} */
async function end(form) {
  if (phase !== "active") {
    return;
  }
  phase = "ended";
  document.body.className = "signing-out";
  await hooks.finish().catch(() => {});
  setLogin(null);
  document.querySelectorAll("form").forEach((one) => one.reset());  // or a reload may restore them
  history.replaceState(form, "", `#tab=${openTab()}`);
  location.reload();
}

/** @type {(name: ?string, password?: string) => Promise<void>} */
async function begin(name, password) {
  user = name;
  setLogin(name, password);
  byId("login").hidden = true;
  onRejection(({ message }) => {
    const form = { reason: name === null ? "This cluster requires a login." : message };
    return phase === "login" ? showLogin(form) : end(form);
  });
  if (await hooks.start()) {
    phase = "active";
    render(byId("account"), name === null ? "Sign in" : `Sign out ${name}`);
    if (name !== null) {
      offerLogin();
    }
  }
}

/** @type {(given: SessionHooks) => void} */
export function bindSession(given) {
  hooks = given;
  onSubmit("login", () => {
    const fields = fieldsOf("login");
    begin(fields.user.value, fields.password.value);
    fields.password.value = "";
  });
  byId("login-cancel").addEventListener("click", () => begin(null));
  byId("account").addEventListener("click",
    () => end(isSignedIn() ? null : { reason: "", isOptional: true }));
  const form = history.state;
  history.replaceState(null, "");
  if (form) {
    showLogin(form);
  } else {
    begin(null);
  }
}
