// The map of nodes and links, and the fault controls of the selected link.

import { call } from "./api.js";
import { byId, duration, fieldsOf, html, render, svg } from "./dom.js";

/** @typedef {{node: ClusterNode, x: number, y: number}} Point */

const WIDTH = 360;
const MAX_NODES_WITH_ALL_LABELS = 5;

/** @type {?string} */
let selected = null;  // "1 2"
/** @type {?Cluster} */
let shown = null;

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

// Returns the tone and the label of a link.
/** @type {(cluster: Cluster, a: number, b: number) => [string, string]} */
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
  return [rules.length > 0 ? "warn" : "good", duration(Math.min(...times))];
}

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
  const id = `${from.node.id} ${to.node.id}`;
  const [tone, label] = linkState(cluster, from.node.id, to.node.id);
  const line = { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
  const [x, y] = [from.x + (to.x - from.x) * share, from.y + (to.y - from.y) * share];
  const width = 18 + 7.5 * label.length;
  const name = `Link between nodes ${from.node.id} and ${to.node.id}: ${label}`;
  const hasLabel = cluster.nodes.length <= MAX_NODES_WITH_ALL_LABELS || id === selected ||
    rulesOf(cluster, from.node.id, to.node.id).length > 0;
  return svg("g", {
    class: `link ${tone}${id === selected ? " selected" : ""}`, "data-link": id, "aria-label": name,
    ...(cluster.fault_injection && { role: "button", tabindex: 0 }),
  },
  svg("title", {}, name),
  svg("line", { class: "target", ...line }),
  svg("line", { class: "wire", ...line }),
  hasLabel && svg("rect", { x: x - width / 2, y: y - 11, width, height: 22, rx: 11 }),
  hasLabel && svg("text", { x, y }, label));
}

/** @type {(cluster: Cluster, point: Point) => SVGElement} */
function drawNode(cluster, { node, x, y }) {
  const leads = node.leads > 0;
  const isHome = node.id === cluster.home;
  return svg("g", { class: `node${node.reporting ? "" : " unknown"}${leads ? " leads" : ""}` },
    svg("title", {}, `Node ${node.id}${isHome ? ", which serves this page" : ""}`),
    isHome && svg("circle", { class: "ring", cx: x, cy: y, r: 26 }),
    svg("circle", { cx: x, cy: y, r: 21 }),
    svg("text", { x, y }, node.id));
}

/** @type {(cluster: Cluster) => string} */
function hint(cluster) {
  if (cluster.nodes.length === 1) {
    return "A single node has no links.";
  }
  if (!cluster.fault_injection) {
    return "Start the nodes with --faults to cut and delay links here.";
  }
  return selected ? `Link between nodes ${selected.replace(" ", " and ")}`
    : "Select a link to cut, delay or heal it.";
}

/** @type {(cluster: Cluster) => void} */
export function showLinks(cluster) {
  shown = cluster;
  const points = place(cluster.nodes);
  const height = Math.max(...points.map(({ y }) => y)) + 30;
  const links = points.flatMap((from, i) => points.slice(i + 1).map((to, gap) =>
    drawLink(cluster, from, to, labelShare(points.length, i, i + gap + 1))));
  render(byId("map"), svg("svg", { viewBox: `0 0 ${WIDTH} ${height}` },
    links, points.map((point) => drawNode(cluster, point))));
  render(byId("link-title"), hint(cluster));
  byId("link-form").hidden = !cluster.fault_injection || !selected;
  render(byId("faults"), cluster.faults.length > 0 && [
    cluster.faults.map(({ rule }) => rule).sort().map((rule) => html("code", rule)),
    html("button", { id: "heal-all", type: "button" }, "Heal all")]);
}

// Rules at the two ends of a link add up, so a new delay begins by removing the old rules.
/** @type {(...commands: string[]) => Promise<void>} */
async function inject(...commands) {
  try {
    for (const body of commands) {
      await call("", "v1/faults", { method: "POST", body });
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
  byId("map").addEventListener("click", select);
  byId("map").addEventListener("keydown", select);
  byId("cut").addEventListener("click", () => inject(`cut ${selected}`));
  byId("heal").addEventListener("click", () => inject(`heal ${selected}`));
  byId("link-form").addEventListener("submit", (event) => {
    event.preventDefault();
    inject(`heal ${selected}`, `delay ${selected} ${fieldsOf("link-form").ms.valueAsNumber}ms`);
  });
  byId("faults").addEventListener("click", ({ target }) => {
    if (/** @type {Element} */ (target).id === "heal-all") {
      inject("heal");
    }
  });
}
