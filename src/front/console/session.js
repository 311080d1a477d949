// Signing in and out. A page serves only one user: it is loaded anew for the next one, so no view
// has to forget anything.

import { fetchPermissions, onRejection, setLogin } from "./api.js";
import { byId, fieldsOf, onSubmit, render } from "./dom.js";
import { openTab } from "./tabs.js";

/** @import { ApiError } from "./api.js" */
/**
 * @typedef {object} SessionHooks
 * @property {() => void} start
 * @property {() => Promise<void>} finish  the user's last requests
 */
/** @typedef {{reason: string, isRequired?: boolean}} LoginForm */

const LOGIN_REQUIRED = "This cluster requires a login.";

/** @type {SessionHooks} */
let hooks;
/** @type {?string} */
let user = null;
/** @type {"login" | "active" | "ended"} */
let phase = "login";
let isRequired = false;  // the node has rejected a request without credentials

export const isSignedIn = () => user !== null;
export const offerLogin = () => { byId("account").hidden = false; };

/** @type {(reason: string, isWaiting?: boolean) => void} */
function showLogin(reason, isWaiting = false) {
  byId("health").className = "badge warn";
  render(byId("health"), "signed out");
  render(byId("login-reason"), reason);
  byId("login").querySelectorAll("button").forEach((button) => { button.disabled = isWaiting; });
  byId("login-cancel").hidden = isRequired;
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

// Sends the credentials once, and keeps them only if the node accepts them, because each rejection
// prolongs the delay of logins. Without credentials, the page also starts while its node is down.
/** @type {(name: ?string, password?: string) => Promise<void>} */
async function begin(name, password) {
  setLogin(name, password);
  /** @type {?ApiError} */
  const error = await fetchPermissions().then(/** @returns {null} */ () => null, (one) => one);
  if (error && (name !== null || error.status === 401)) {
    setLogin(null);
    isRequired ||= name === null;
    return showLogin(name === null ? LOGIN_REQUIRED : error.message);
  }
  [user, phase] = [name, "active"];
  byId("login").hidden = true;
  if (isSignedIn()) {
    render(byId("account"), `Sign out ${name}`);
    offerLogin();
  }
  hooks.start();
}

/** @type {(given: SessionHooks) => void} */
export function bindSession(given) {
  hooks = given;
  onRejection(({ message }) =>
    end(isSignedIn() ? { reason: message } : { reason: LOGIN_REQUIRED, isRequired: true }));
  onSubmit("login", () => {
    const fields = fieldsOf("login");
    showLogin("Signing in…", true);
    begin(fields.user.value, fields.password.value);
    fields.password.value = "";
  });
  byId("login-cancel").addEventListener("click", () => {
    showLogin("", true);
    begin(null);
  });
  byId("account").addEventListener("click", () => end(isSignedIn() ? null : { reason: "" }));
  /** @type {?LoginForm} */
  const form = history.state;
  history.replaceState(null, "");
  if (form) {
    isRequired = Boolean(form.isRequired);
    showLogin(form.reason);
  } else {
    begin(null);
  }
}
