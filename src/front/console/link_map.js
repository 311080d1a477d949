// The nodes and links as a map, or as a table if they are many, and the fault controls of the
// selected link.

import { call } from "./api.js";
import {
  byId, duration, fieldsOf, html, onButton, render, row, setOptions, svg, table,
} from "./dom.js";
import { namedFirst } from "./keyspace_field.js";
import { may } from "./permissions.js";

/** @typedef {{node: ClusterNode, x: number, y: number}} Point */

const WIDTH = 360;
const MAX_NODES_ON_MAP = 5;

const keyspaceChoice = /** @type {HTMLSelectElement} */ (byId("leaders-of"));
/** @type {?string} */
let selected = null;  // "1 2"
/** @type {?Cluster} */
let shown = null;

/** @type {(cluster: Cluster) => boolean} */
const offersFaults = (cluster) => cluster.fault_injection && may("faults");

/** @type {(nodes: ClusterNode[]) => Point[]} */
function place(nodes) {
  const count = nodes.length;
  const start = count % 2 === 0 ? -Math.PI / 2 - Math.PI / count : -Math.PI / 2;
  const radius = count <= 3 ? 104 : 122;
  const points = nodes.map((node, i) => {
    const angle = start + (2 * Math.PI * i) / count;
    const x = count === 1 ? 0 : 1.25 * radius * Math.cos(angle);
    return { node, x: WIDTH / 2 + x, y: radius * Math.sin(angle) };
  });
  const top = Math.min(...points.map(({ y }) => y));
  return points.map((point) => ({ ...point, y: point.y - top + 30 }));
}

/** @type {(cluster: Cluster, a: number, b: number) => string[][]} */
function rulesOf(cluster, a, b) {
  return cluster.faults.map(({ rule }) => rule.split(" ")).filter(([kind, x, y]) =>
    !["disk", "clock", "rate"].includes(kind) &&
    [`${a} ${b}`, `${b} ${a}`].includes(`${x} ${y}`));
}

// Returns the tone and the label of a link, and its round-trip time if the label shows it.
/** @type {(cluster: Cluster, a: number, b: number) => [string, string, number?]} */
function linkState(cluster, a, b) {
  const ends = cluster.links.filter(({ from, to }) =>
    (from === a && to === b) || (from === b && to === a));
  const rules = rulesOf(cluster, a, b);
  const blocking = rules.find(([kind]) => kind === "cut" || kind === "hold");
  if (blocking) {
    return ["bad", blocking[0] + (blocking.includes("oneway") ? " one way" : "")];
  }
  if (ends.length === 0) {
    return ["unknown", "unknown"];
  }
  if (ends.some(({ up }) => !up)) {
    return ["bad", "down"];
  }
  const times = ends.filter((end) => "rtt_usec" in end).map((end) => end.rtt_usec);
  if (times.length === 0) {
    return cluster.staleness.length > 0 ? ["warn", "silent"] : ["good", "up"];
  }
  const usec = Math.min(...times);
  return [rules.length > 0 ? "warn" : "good", duration(usec), usec];
}

/** @type {(cluster: Cluster, a: number, b: number) => Attributes} */
function linkAttributes(cluster, a, b) {
  const id = `${a} ${b}`;
  const [tone, label] = linkState(cluster, a, b);
  return {
    class: `link ${tone}${id === selected ? " selected" : ""}`, "data-link": id,
    "data-subject": id,
    "aria-label": `Link between nodes ${a} and ${b}: ${label}`,
    ...(offersFaults(cluster) && { role: "button", tabindex: 0 }),
  };
}

// The nodes that lead a partition of the chosen keyspace.
/** @type {(cluster: Cluster) => Set<number>} */
const leadersOf = ({ health }) =>
  new Set(health.keyspaces.find(({ name }) => name === keyspaceChoice.value)?.leaders);

/** @type {(node: ClusterNode, leaders: Set<number>) => string} */
const nodeClass = ({ id, reporting }, leaders) =>
  `node${reporting ? "" : " unknown"}${leaders.has(id) ? " leads" : ""}`;

// How far along the link from the i-th to the j-th node its label is. Labels must not overlap.
/** @type {(count: number, i: number, j: number) => number} */
function labelShare(count, i, j) {
  if (count === 5) {
    return new Map([["1 3", 0.43], ["2 4", 0.57]]).get(`${i} ${j}`) ?? 0.5;
  }
  return count > 2 && 2 * (j - i) === count ? 0.33 : 0.5;  // diagonals cross in the middle
}

/** @type {(cluster: Cluster, from: Point, to: Point, share: number) => SVGElement} */
function drawLink(cluster, from, to, share) {
  const attributes = linkAttributes(cluster, from.node.id, to.node.id);
  const [, label] = linkState(cluster, from.node.id, to.node.id);
  const line = { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
  const [x, y] = [from.x + (to.x - from.x) * share, from.y + (to.y - from.y) * share];
  const width = 18 + 7.5 * label.length;
  return svg("g", attributes,
    svg("title", {}, attributes["aria-label"]),
    svg("line", { class: "target", ...line }),
    svg("line", { class: "wire", ...line }),
    svg("rect", { x: x - width / 2, y: y - 11, width, height: 22, rx: 11 }),
    svg("text", { x, y }, label));
}

/** @type {(cluster: Cluster, point: Point, leaders: Set<number>) => SVGElement} */
function drawNode(cluster, { node, x, y }, leaders) {
  const isHome = node.id === cluster.home;
  return svg("g", { class: nodeClass(node, leaders) },
    svg("title", {}, `Node ${node.id}${isHome ? ", which serves this page" : ""}`),
    isHome && svg("circle", { class: "ring", cx: x, cy: y, r: 26 }),
    svg("circle", { cx: x, cy: y, r: 21 }),
    svg("text", { x, y }, node.id));
}

/** @type {(cluster: Cluster, leaders: Set<number>) => SVGElement} */
function drawMap(cluster, leaders) {
  const points = place(cluster.nodes);
  const height = Math.max(...points.map(({ y }) => y)) + 30;
  const links = points.flatMap((from, i) => points.slice(i + 1).map((to, gap) =>
    drawLink(cluster, from, to, labelShare(points.length, i, i + gap + 1))));
  return svg("svg", { viewBox: `0 0 ${WIDTH} ${height}` },
    links, points.map((point) => drawNode(cluster, point, leaders)));
}

/** @type {(cluster: Cluster, a: number, b: number) => HTMLElement} */
function linkCell(cluster, a, b) {
  const attributes = linkAttributes(cluster, a, b);
  const [tone, label, usec] = linkState(cluster, a, b);
  return html("span", { ...attributes, title: attributes["aria-label"] },
    usec !== undefined ? (usec / 1000).toFixed(usec < 9950 ? 1 : 0)
      : tone === "unknown" ? "?" : label.split(" ")[0]);
}

// Each link appears once, in the row of its higher node.
/** @type {(cluster: Cluster, leaders: Set<number>) => HTMLElement} */
function linkTable(cluster, leaders) {
  const columns = cluster.nodes.slice(0, -1).map(({ id }) => id);
  return html("div.scroll", table(["", ...columns], cluster.nodes.map((node) => row(
    html("span", { class: nodeClass(node, leaders) }, node.id),
    ...columns.map((id) => id < node.id && linkCell(cluster, id, node.id))))));
}

/** @type {(cluster: Cluster) => string} */
function hint(cluster) {
  if (cluster.nodes.length === 1) {
    return "A single node has no links.";
  }
  if (!cluster.fault_injection) {
    return "Start the nodes with --faults to cut and slow down links here.";
  }
  if (!may("faults")) {
    return "";
  }
  return selected ? `Link between nodes ${selected.replace(" ", " and ")}`
    : "Select a link to cut, delay, limit or heal it.";
}

/** @type {(cluster: Cluster, id: number) => boolean} */
export const isIsolated = (cluster, id) => cluster.nodes.every((other) => other.id === id ||
  rulesOf(cluster, id, other.id).some((rule) => rule[0] === "cut" && !rule.includes("oneway")));

// A rule is stored at the node that it names first. The isolated one could not report it.
/** @type {(cluster: Cluster, node: ClusterNode) => HTMLElement} */
function isolationButton(cluster, { id }) {
  const cuts = cluster.nodes.filter((other) => other.id !== id)
    .map((other) => `cut ${other.id} ${id}`);
  const [name, faults] = isIsolated(cluster, id) ? ["Reconnect", [`heal ${id} *`]]
    : ["Isolate", cuts];
  return html("button", {
    type: "button", "data-subject": id, "data-faults": faults.join(),
    "aria-label": `${name} node ${id}`,
  }, `${name} ${id}`);
}

/** @type {(cluster: Cluster) => void} */
export function showLinks(cluster) {
  shown = cluster;
  const ordered = namedFirst(cluster.health.keyspaces).filter(({ core }) => core === "ordered");
  setOptions(keyspaceChoice, ordered.map(({ name }) => [name, name]));
  keyspaceChoice.parentElement.hidden = ordered.length === 0;
  const fitsMap = cluster.nodes.length <= MAX_NODES_ON_MAP;
  render(byId("link-unit"), "round-trip time", !fitsMap && " in ms");
  render(byId("map"), (fitsMap ? drawMap : linkTable)(cluster, leadersOf(cluster)));
  render(byId("isolation"), offersFaults(cluster) && cluster.nodes.length > 1 &&
    cluster.nodes.map((node) => isolationButton(cluster, node)));
  render(byId("link-title"), hint(cluster));
  byId("link-form").hidden = !offersFaults(cluster) || !selected;
  render(byId("faults"), cluster.faults.length > 0 && [
    cluster.faults.map(({ rule }) => rule).sort().map((rule) => html("code", rule)),
    offersFaults(cluster) && html("button", { id: "heal-all", type: "button" }, "Heal all")]);
}

/** @type {(body: string) => Promise<void>} */
export const sendFault = (body) => call("", "v1/faults", { method: "POST", body });

// Rules at the two ends of a link add up, so a new delay begins by removing the old rules.
// The commands of one step are sent together, so a frozen node holds up no other.
/** @type {(...steps: (string | string[])[]) => Promise<void>} */
async function inject(...steps) {
  try {
    for (const step of steps) {
      await Promise.all([step].flat().map(sendFault));
    }
    render(byId("fault-error"));
  } catch (error) {
    render(byId("fault-error"), `${error.code} ${error.message}`);
  }
}

/** @type {(event: Event & {key?: string}) => void} */
function select(event) {
  const link = /** @type {Element} */ (event.target).closest("[role=button]");
  if (link && (event.type === "click" || event.key === "Enter" || event.key === " ")) {
    event.preventDefault();
    selected = link.getAttribute("data-link");
    showLinks(shown);
  }
}

export function bindLinks() {
  keyspaceChoice.addEventListener("change", () => showLinks(shown));
  byId("map").addEventListener("click", select);
  byId("map").addEventListener("keydown", select);
  onButton("isolation", ({ faults }) => inject(faults.split(",")));
  byId("cut").addEventListener("click", () => inject(`cut ${selected}`));
  byId("heal").addEventListener("click", () => inject(`heal ${selected}`));
  byId("link-form").addEventListener("submit", (event) => {
    event.preventDefault();
    const [a, b] = selected.split(" ").map(Number);
    const limits = rulesOf(shown, a, b).filter(([kind]) => kind === "bandwidth");
    inject(`heal ${selected}`, `delay ${selected} ${fieldsOf("link-form").ms.valueAsNumber}ms`,
      ...limits.map((words) => words.join(" ")));
  });
  byId("bandwidth-form").addEventListener("submit", (event) => {
    event.preventDefault();
    inject(`bandwidth ${selected} ${fieldsOf("bandwidth-form").mbit.valueAsNumber}mbit`);
  });
  byId("faults").addEventListener("click", ({ target }) => {
    if (/** @type {Element} */ (target).id === "heal-all") {
      inject("heal");
    }
  });
}
