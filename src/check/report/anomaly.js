// The transactions and dependency cycles of an anomaly.
/**
 * @typedef {{from: string, to: string, type: string, why: string, assumed?: boolean}} Edge
 * @typedef {(operation: object) => void} ShowOne
 */
const DEPENDENCIES = {
  ww: "the second overwrote or extended what the first wrote",
  wr: "the second read what the first wrote",
  rw: "the first read a value that the second replaced",
};
const MAX_DRAWN = 10;  // transactions in one ring
const MAX_UNCOLLAPSED = 6;  // operations of one transaction

/** @type {(parent: Element, tag: string, attributes: object, text?: string) => Element} */
function add_svg(parent, tag, attributes, text) {
  const node = document.createElementNS(parent.namespaceURI, tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, `${value}`);
  if (text !== undefined) node.textContent = text;
  return parent.appendChild(node);
}

/**
 * @param {string} name of a transaction, such as "T1"
 * @returns {string}
 */
function client_of(name) {
  /** @type {{name: string}[]} */
  const transactions = data.anomaly.transactions;
  const n = transactions.findIndex((one) => one.name === name);
  const client = named(ops[data.transactions[n][0]].client);
  return client.length > 14 ? "…" + client.slice(-13) : client;
}

// The transactions lie on an ellipse, clockwise from the left.
/** @type {(parent: Element, cycle: Edge[]) => void} */
function draw_ring(parent, cycle) {
  const template = /** @type {HTMLTemplateElement} */ ($("ring")).content.firstElementChild;
  const svg = parent.appendChild(/** @type {Element} */ (template.cloneNode()));
  const NODE = 15, rx = 84, ry = cycle.length === 2 ? 36 : 66, step = 2 * Math.PI / cycle.length;
  svg.setAttribute("viewBox", `-130 ${-ry - 34} 260 ${2 * ry + 68}`);
  /** @type {(angle: number, out?: number) => number[]} */
  const at = (angle, out = 0) => [-(rx + out) * Math.cos(angle), -(ry + out) * Math.sin(angle)];
  /** @type {(point: number[], angle: number) => number} */
  const away = (point, angle) => Math.hypot(point[0] - at(angle)[0], point[1] - at(angle)[1]);
  cycle.forEach((edge, n) => {
    const start = n * step, end = start + step;
    const points = Array.from({length: 120}, (_, i) => at(start + step * i / 119))
      .filter((point) => away(point, start) > NODE + 2 && away(point, end) > NODE + 3);
    const style = edge.assumed ? "edge assumed" : "edge";
    add_svg(svg, "polyline", {points: points.join(" "), class: style});
    const [[ax, ay], [bx, by]] = [points.at(-4), points.at(-1)];
    const turn = Math.atan2(by - ay, bx - ax) * 180 / Math.PI;
    add_svg(svg, "path", {
      d: "M2 0l-9 -4.5v9z", class: "tip", transform: `translate(${bx} ${by}) rotate(${turn})`,
    });
    const [cx, cy] = at(start), [lx, ly] = at(start + step / 2, 14);
    add_svg(svg, "circle", {cx, cy, r: NODE});
    add_svg(svg, "text", {x: cx, y: cy, class: "name"}, edge.from);
    const above = cy < -1 || (cycle.length > 4 && cy < 1);
    add_svg(svg, "text", {x: cx * 1.22, y: cy + (above ? -1 : 1) * (NODE + 9), class: "client"},
      client_of(edge.from));
    add_svg(svg, "text", {x: lx, y: ly}, edge.type);
  });
}

/**
 * Lists a transaction. In a long one, the operations between the marked ones are collapsed.
 * @param {HTMLElement} cell
 * @param {object[]} parts
 * @param {boolean[]} marks whether each part belongs to the anomaly
 */
function list_operations(cell, parts, marks) {
  for (let begin = 0, end = 0; begin < parts.length; begin = end) {
    while (end < parts.length && marks[end] === marks[begin]) end++;
    let parent = cell;
    if (!marks[begin] && parts.length > MAX_UNCOLLAPSED && end - begin > 1) {
      parent = add(cell, "details");
      add(parent, "summary", `${end - begin} other operations`, "dim");
    }
    const style = marks[begin] ? "mono marked" : "mono";
    for (const part of parts.slice(begin, end)) add(parent, "div", words(part), style);
  }
}

/** @type {(show_one: ShowOne) => void} */
function fill_transactions(show_one) {
  const marked = new Set(data.anomaly.marked);
  $("details").querySelector("h2").textContent = "Transactions";
  $("core").replaceChildren();
  /** @type {number[][]} */
  const transactions = data.transactions;
  transactions.forEach((places, n) => {
    const parts = places.map((i) => ops[i]), o = parts[0];
    const row = add($("core"), "tr", undefined, "pick");
    add(add(row, "td", undefined, "num"), "span", data.anomaly.transactions[n].name, "no");
    const cell = add(row, "td");
    const facts = [named(o.client), `${exact(o.start)} – ${o.end === null ? "?" : exact(o.end)}`];
    if (o.ended !== OK) facts.push(failure(o));
    if (o.line) facts.push(`line ${o.line}`);
    add(cell, "div", facts.join(" · "), "dim");
    /** @type {number[]} */
    const operations = data.anomaly.transactions[n].operations;
    const marks = operations.map((i) => marked.has(i));
    // The timeline highlights the operations that have a number.
    parts.forEach((part, i) => {
      part.outlined = marks[i] || !marks.includes(true);
      part.no = part.outlined ? n + 1 : 0;
    });
    list_operations(cell, parts, marks);
    row.addEventListener("click", () => show_one(o));
  });
}

// Replaces the single operations and their order, which fill_verdict() has listed.
/** @type {(show_one: ShowOne) => void} */
function fill_anomaly(show_one) {
  $("details").classList.add("anomaly");
  fill_transactions(show_one);
  $("facts").replaceChildren();
  /** @type {Edge[][]} */
  const cycles = data.anomaly.cycles;
  for (const cycle of cycles) {
    const box = add($("cycles"), "div", undefined, "cycle");
    if (cycle.length <= MAX_DRAWN) draw_ring(box, cycle);
    const list = add(box, "dl");
    for (const edge of cycle) fact(list, `${edge.from} → ${edge.to} (${edge.type})`, edge.why);
  }
  const used = new Set(cycles.flat().map((edge) => edge.type));
  const terms = Object.entries(DEPENDENCIES).filter(([type]) => used.has(type));
  if (terms.length) {
    add($("cycles"), "p", terms.map(([type, text]) => `${type}: ${text}.`).join(" "), "glossary");
  }
}
