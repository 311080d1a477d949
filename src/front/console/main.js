// Polls the node, and passes its state to the views.

import { adviceLoader, bindAdvice } from "./advice_view.js";
import { loadCluster } from "./api.js";
import { bindBrowser, showBrowser, showBrowserForm } from "./browser_view.js";
import { consoleLink, showNodes, showPlacement } from "./cluster_view.js";
import { bindDocuments } from "./document_view.js";
import { byId, html, render } from "./dom.js";
import { bindEvents, eventPoller } from "./event_view.js";
import { bindExperiments, showExperiments, stopExperiment } from "./experiment_view.js";
import { showOverview, toneOf } from "./health_view.js";
import { bindInspector, inspect, showKeyForms } from "./key_view.js";
import { bindLinks, showLinks } from "./link_map.js";
import { loadPermissions, may } from "./permissions.js";
import { bindPolicies, policyPollers, setPolicyCluster } from "./policy_view.js";
import { bindRates, ratePoller } from "./rate_view.js";
import { showResources } from "./resource_view.js";
import { bindSession, offerLogin } from "./session.js";
import { bindStaleness, showStaleness } from "./staleness_view.js";
import { bindTabs, openTab, showTab } from "./tabs.js";

/** @import { ApiError } from "./api.js" */

const POLL_MS = 500;

// What a tab loads while it is open, besides the cluster's state.
/** @type {Record<string, Poller[]>} */
const POLLERS = {
  overview: [eventPoller], load: [ratePoller], policies: [adviceLoader, ...policyPollers],
};

const main = document.querySelector("main");
/** @type {?{cluster: Cluster, at: Date}} */
let last = null;  // the last cluster state, and when it arrived

/** @type {(tone: string, text: string) => void} */
function showHealth(tone, text) {
  byId("health").className = `badge ${tone}`;
  render(byId("health"), text);
  byId("faults-active").hidden = true;
}

function refreshKeys() {
  if (!main.hidden && openTab() === "keys" && may("browse")) {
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
  const tab = openTab();
  showTab(tab);
  if (main.hidden || openTab() !== tab) {
    main.hidden = false;
    inspect();
    restartPollers();
  }
}

/** @type {(cluster: Cluster) => void} */
function showCluster(cluster) {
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
  if (!main.hidden) {
    showMain("down", cluster ?? null);
  }
}

function showRestricted() {
  showHealth("warn", "restricted");
  render(byId("notices"), html("p.notice.warn",
    "The cluster's state and load need the permissions for INFO and KV.STATUS."));
  showMain("restricted", null);
}

// Returns null if the user may not see the cluster.
async function loadState() {
  if (await loadPermissions()) {
    offerLogin();
  }
  return may("status") ? loadCluster() : null;
}

// Returns false if the node rejects the credentials.
async function refresh() {
  /** @type {any} */
  const result = await loadState().catch((error) => error);
  if (result?.status === 401) {
    return false;
  }
  if (result === null || result.status === 403) {
    showRestricted();
  } else if (result instanceof Error) {
    showDown(/** @type {ApiError} */ (result));
  } else {
    showCluster(result);
  }
  return true;
}

// Continues until the node rejects the credentials.
async function poll() {
  if ((document.hidden && !main.hidden) || await refresh()) {
    setTimeout(poll, POLL_MS);
  }
}

bindDocuments();
bindEvents();
bindExperiments();
bindLinks();
bindStaleness();
bindAdvice();
bindInspector(refreshKeys);
bindBrowser();
bindRates();
bindPolicies(restartPollers);
bindTabs(restartPollers);
bindSession({ start: poll, finish: stopExperiment });
