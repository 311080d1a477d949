// Polls the node, and handles signing in and the loss of the node.

import { adviceLoader, bindAdvice } from "./advice_view.js";
import { loadCluster, poller as pollerOf, setLogin } from "./api.js";
import { bindBrowser, resetBrowser, showBrowser, showBrowserForm } from "./browser_view.js";
import { consoleLink, showNodes, showPlacement } from "./cluster_view.js";
import { byId, fieldsOf, html, render } from "./dom.js";
import { bindEvents, eventPoller, resetEvents } from "./event_view.js";
import { bindExperiments, showExperiments } from "./experiment_view.js";
import { showOverview, toneOf } from "./health_view.js";
import { bindInspector, inspect, resetInspector, showKeyForms } from "./key_view.js";
import { bindLinks, showLinks } from "./link_map.js";
import { bindPolicies, policyPollers, resetPolicies, setPolicyCluster } from "./policy_view.js";
import { bindRates, ratePoller } from "./rate_view.js";
import { showResources } from "./resource_view.js";
import { bindStaleness, showStaleness } from "./staleness_view.js";
import { bindTabs, openTab, showTab } from "./tabs.js";

/** @import { ApiError } from "./api.js" */

const POLL_MS = 500;
const USERS_POLL_MS = 10000;

// What a tab loads while it is open, besides the cluster's state.
/** @type {Record<string, Poller[]>} */
const POLLERS = {
  overview: [eventPoller], load: [ratePoller], policies: [adviceLoader, ...policyPollers],
};

const main = document.querySelector("main");
/** @type {?string} */
let user = null;
/** @type {?object} */
let poller = null;  // identifies the running loop
/** @type {?{cluster: Cluster, at: Date}} */
let last = null;  // the last cluster state, and when it arrived

// Signing in is offered once the cluster is known to have users or permissions.
const usersPoller = pollerOf("v1/policies/users", USERS_POLL_MS, (result) => {
  if (result.users?.length > 1 || [401, 403].includes(result.status)) {
    byId("account").hidden = false;
    usersPoller.stop();
  }
});

/** @type {(tone: string, text: string) => void} */
function showHealth(tone, text) {
  byId("health").className = `badge ${tone}`;
  render(byId("health"), text);
  byId("faults-active").hidden = true;
}

function refreshKeys() {
  if (!main.hidden && openTab() === "keys") {
    showBrowser();
  }
}

function restartPollers() {
  byId("tabs").hidden = main.hidden;
  for (const [tab, pollers] of Object.entries(POLLERS)) {
    pollers.forEach((one) => (!main.hidden && tab === openTab() ? one.start() : one.stop()));
  }
  refreshKeys();
}

// `mode` is "live", "down" or "restricted".
/** @type {(mode: string, cluster: ?Cluster) => void} */
function showMain(mode, cluster) {
  main.className = mode;
  main.inert = mode === "down";
  showKeyForms(cluster);
  showBrowserForm(cluster);
  if (main.hidden) {
    main.hidden = false;
    inspect();
    restartPollers();
  }
}

/** @type {(cluster: Cluster) => void} */
function showCluster(cluster) {
  if (last === null && byId("account").hidden) {
    usersPoller.start();
  }
  last = { cluster, at: new Date() };
  document.title = `kvorum node ${cluster.home}`;
  render(byId("home"), `node ${cluster.home} · version ${cluster.status.node.version}`);
  showHealth(toneOf(cluster.health.state), cluster.health.state);
  byId("faults-active").hidden = cluster.faults.length === 0;
  render(byId("notices"));
  showOverview(cluster);
  showNodes(cluster);
  showPlacement(cluster);
  showExperiments(cluster);
  showLinks(cluster);
  showStaleness(cluster);
  showResources(cluster);
  setPolicyCluster(cluster);
  showMain("live", cluster);
}

/** @type {(error: ApiError) => void} */
function showDown(error) {
  const cluster = last?.cluster;
  const name = cluster ? `Node ${cluster.home}` : "This node";
  const others = cluster?.consoles.filter(({ node }) => node !== cluster.home) ?? [];
  showHealth("bad", error.status ? "node error" : "node down");
  render(byId("notices"), html("p.notice.bad",
    html("strong", error.status ? `${name} is unavailable: ${error.message}.`
      : `${name} is not responding.`),
    last && ` The page shows its state at ${last.at.toLocaleTimeString()}.`,
    " Retrying.", others.length > 0 && " Other consoles:",
    others.map(({ node }) => [" ", consoleLink(cluster, node)])));
  if (cluster) {
    showMain("down", cluster);
  }
}

/** @type {(error: ApiError) => void} */
function showRestricted(error) {
  showHealth("warn", "restricted");
  byId("account").hidden = false;
  render(byId("notices"), html("p.notice.warn",
    `The cluster's state and load need the commands INFO and KV.STATUS: ${error.message}.`));
  if (openTab() === "overview") {
    showTab("cluster");  // its key inspector still works
  }
  showMain("restricted", null);
}

/** @type {(reason: string) => void} */
function askForLogin(reason) {
  switchUser(null);
  showHealth("warn", "signed out");
  byId("account").hidden = false;
  usersPoller.stop();
  render(byId("login-reason"), reason);
  byId("login").hidden = false;
}

// A rejected request is not repeated, because each one counts in the ACL log.
async function poll() {
  const mine = (poller = {});
  while (poller === mine) {
    const result = document.hidden && last ? null : await loadCluster().catch((error) => error);
    if (poller !== mine) {
      return;
    }
    if (result?.status === 401) {
      return askForLogin(user === null ? "This cluster requires a login." : result.message);
    }
    if (result?.status === 403) {
      return showRestricted(result);
    }
    if (result) {
      result instanceof Error ? showDown(/** @type {ApiError} */ (result)) : showCluster(result);
    }
    await new Promise((resolve) => { setTimeout(resolve, POLL_MS); });
  }
}

/** @type {(name: ?string, password?: string) => void} */
function switchUser(name, password) {
  user = name;
  poller = last = null;
  setLogin(name, password);
  resetInspector();
  resetBrowser();
  resetEvents();
  resetPolicies();
  main.hidden = byId("login").hidden = true;
  restartPollers();
  render(byId("notices"));
  render(byId("account"), name === null ? "Sign in" : `Sign out ${name}`);
}

byId("login").addEventListener("submit", (event) => {
  event.preventDefault();
  const fields = fieldsOf("login");
  switchUser(fields.user.value, fields.password.value);
  fields.password.value = "";
  poll();
});
byId("account").addEventListener("click", () => {
  if (user === null) {
    byId("login").hidden = !byId("login").hidden && !main.hidden;
  } else {
    switchUser(null);
    poll();
  }
});
bindEvents();
bindExperiments();
bindLinks();
bindStaleness();
bindAdvice();
bindInspector(refreshKeys);
bindBrowser();
bindRates();
bindPolicies();
bindTabs(restartPollers);
poll();
