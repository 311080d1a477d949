// The message diagram: a lane per node, and a row per event from top to bottom. The text of the
// rows is HTML, so that it wraps on a phone; lanes and arrows are one SVG laid over it.

const PAGE_ROWS = 400;
const MAX_JUMPS = 12;  // buttons that lead to faults

class Diagram {
  /** @param {DiagramData} given */
  constructor(given) {
    this.all = prepare_rows(given);
    this.context = {writes: index_writes(this.all), partitions: given.partitions};
    /** @type {RowFilter} */
    this.filter = {topics: new Set(Object.keys(TOPICS)), key: null, node: 0, lost_only: false};
    this.filter.topics.delete("background");
    this.page = 0;
    /** @type {?Row} */
    this.marked = null;
    /** @type {Row[]} */
    this.shown = [];
    $("diagram").hidden = false;
    $("omitted").textContent = given.omitted;
    this.add_filters();
    this.add_paging();
    this.apply_filter();
    new ResizeObserver(() => this.draw()).observe($("events"));
  }

  add_filters() {
    /** @type {(input: HTMLElement, change: () => void) => void} */
    const changed = (input, change) => input.addEventListener("change", () => {
      change();
      this.apply_filter();
    });
    for (const [topic, name] of Object.entries(TOPICS)) {
      const count = this.all.filter((row) =>
        row.topic === topic && row.type !== "receive" && row.type !== "reply").length;
      if (!count) continue;
      const chip = add($("topics"), "label", undefined, `chip ${topic}`);
      const {topics} = this.filter;
      const input = Object.assign(add(chip, "input"),
        {type: "checkbox", checked: topics.has(topic), id: `topic-${topic}`});
      chip.append(name);
      add(chip, "span", count, "dim");
      changed(input, () => input.checked ? topics.add(topic) : topics.delete(topic));
    }
    const keys = [...new Set(this.all.flatMap((row) => row.keys || []))].sort(alike);
    for (const key of keys) add($("only-key"), "option", key);
    for (let node = 1; node <= data.nodes; ++node) add($("only-node"), "option", `node ${node}`);
    /** @type {(id: string) => number} */
    const chosen = (id) => /** @type {HTMLSelectElement} */ ($(id)).selectedIndex;
    changed($("only-key"), () => { this.filter.key = keys[chosen("only-key") - 1] ?? null; });
    changed($("only-node"), () => { this.filter.node = chosen("only-node"); });
    changed($("only-lost"), () => { this.filter.lost_only = $("only-lost").matches(":checked"); });
    $("only-lost").parentElement.hidden = !this.all.some(is_lost);
  }

  add_paging() {
    for (const button of document.querySelectorAll("#diagram [data-turn]")) {
      button.addEventListener("click", () => {
        this.page += Number(button.getAttribute("data-turn"));
        this.fill();
        $("diagram").scrollIntoView();
      });
    }
    const faults = this.all.filter((row) => row.type === "fault").slice(0, MAX_JUMPS);
    for (const row of faults) {
      add($("jumps"), "button", row.text).addEventListener("click", () => this.go_to(row));
    }
  }

  // Stays on the page with the row that was at its top.
  apply_filter() {
    const top = this.shown[this.page * PAGE_ROWS];
    this.shown = filter_rows(this.all, this.filter);
    this.page = top ? Math.floor(this.position_of(top) / PAGE_ROWS) : 0;
    this.fill();
  }

  /** @param {Row} row */
  position_of(row) {
    const position = this.shown.findIndex((other) => other.order >= row.order);
    return position < 0 ? Math.max(this.shown.length - 1, 0) : position;
  }

  /** @param {Row} row */
  go_to(row) {
    const position = this.position_of(row);
    this.marked = this.shown[position];
    this.page = Math.floor(position / PAGE_ROWS);
    this.fill();
    this.elements.get(this.marked)?.scrollIntoView({block: "center"});
  }

  /** @param {{start: number, client: number}} operation */
  request_of(operation) {
    return this.all.find((row) => row.type === "request" &&
      row.start === operation.start + data.base &&
      String(row.client) === data.clients[operation.client]);
  }

  fill() {
    const begin = this.page * PAGE_ROWS, rows = this.shown.slice(begin, begin + PAGE_ROWS);
    const paged = this.shown.length > PAGE_ROWS;
    for (const pager of document.querySelectorAll("#diagram .pager")) {
      pager.toggleAttribute("hidden", !paged);
      const [back, range, on] = pager.children;
      back.toggleAttribute("disabled", begin === 0);
      on.toggleAttribute("disabled", begin + rows.length === this.shown.length);
      range.textContent = `${begin + 1}–${begin + rows.length} of ${this.shown.length}`;
    }
    $("jumps").hidden = !paged || !$("jumps").children.length;
    $("events").replaceChildren();
    this.elements = new Map();
    for (const row of rows) {
      const item = add($("events"), "li", undefined, `is-${row.type} ${row.topic || ""}`);
      const line = add(item, "div", undefined, "line");
      fill_line(line, row, this.context);
      if (!line.children.length) item.setAttribute("aria-hidden", "true");
      else if (!row.initial) add(item, "time", `${(row.at / 1e6).toFixed(2)} ms`);
      item.classList.toggle("marked", row === this.marked);
      item.addEventListener("pointerenter", () => this.highlight(row.sent || row));
      this.elements.set(row, item);
    }
    this.draw();
  }

  /** @param {Row} row */
  highlight(row) {
    for (const [other, arrow] of this.arrows) arrow.classList.toggle("hot", other === row);
  }

  // The lanes take at most 45% of the width, unless that would make them touch.
  measure() {
    const room = $("chart").clientWidth * (innerWidth < 700 ? 0.36 : 0.45);
    this.step = Math.max(18, Math.min(112, room / (data.nodes + 0.8)));
    this.width = this.step * (data.nodes + 0.8);
    $("chart").style.setProperty("--lanes", `${this.width}px`);
  }
  /** @param {number} node */
  lane_x(node) { return this.step * (node + 0.3) + (node ? 0 : Math.min(8, this.step * 0.1)); }

  draw() {
    this.measure();
    // The middle of each row's first line.
    const places = new Map([...this.elements].map(([row, item]) =>
      [row, item.offsetTop + Math.min(item.offsetHeight / 2, 12)]));
    const svg = $("arrows"), bottom = $("events").offsetHeight;
    svg.replaceChildren();
    svg.setAttribute("width", String(this.width));
    svg.setAttribute("height", String(bottom));
    this.draw_heads();
    this.draw_lanes(places, bottom);
    this.arrows = new Map();
    for (const [row, at] of places) {
      if (row.type === "request" && row.node) this.draw_arrow(row, [0, at], [row.node, at]);
      if (row.type === "reply" && !row.unanswered) this.draw_arrow(row, [row.node, at], [0, at]);
      if (row.type === "send") {
        const end = is_lost(row) ? at + 8 : places.get(row.received) ?? bottom;
        this.draw_arrow(row, [row.node, at], [row.to, end]);
      }
      if (row.type === "receive" && !places.has(row.sent)) {
        this.draw_arrow(row.sent, [row.sent.node, 0], [row.node, at]);
      }
    }
    for (const [row, at] of places) this.draw_mark(row, at);
  }

  draw_heads() {
    $("heads").replaceChildren();
    for (let node = 0; node <= data.nodes; ++node) {
      const text = this.step >= 60 ? (node ? `node ${node}` : "clients") : node || "c";
      add($("heads"), "span", text).style.left = `${this.lane_x(node)}px`;
    }
  }

  /** @param {Map<Row, number>} places @param {number} bottom */
  draw_lanes(places, bottom) {
    const rows = [...places.keys()];
    const before = rows.length ? this.all[rows[0].order - 1] : undefined;
    for (let node = 0; node <= data.nodes; ++node) {
      let top = 0, state = before?.lanes[node] || "";
      /** @type {(at: number) => Element} */
      const end_at = (at) => put($("arrows"), "path",
        {class: `lane ${node ? state : "clients"}`, d: `M${this.lane_x(node)} ${top}V${at}`});
      for (const row of rows) {
        if ((row.lanes[node] || "") === state) continue;
        end_at(places.get(row));
        [top, state] = [places.get(row), row.lanes[node] || ""];
      }
      end_at(bottom);
    }
  }

  // A message that does not arrive ends in a cross on its way.
  /** @param {Row} row @param {number[]} from @param {number[]} to */
  draw_arrow(row, [from_node, y1], [to_node, to_y]) {
    const lost = is_lost(row), x1 = this.lane_x(from_node), to_x = this.lane_x(to_node);
    const x2 = lost ? to_x - Math.sign(to_x - x1) * this.step * 0.35 : to_x;
    const arrow = put($("arrows"), "g", {class: `message ${row.topic}${lost ? " lost" : ""}`});
    put(arrow, "path", {class: "shaft", d: `M${x1} ${y1}L${x2} ${to_y}`});
    put(arrow, "circle", {cx: x1, cy: y1, r: 2.5});
    const angle = Math.atan2(to_y - y1, x2 - x1) * 180 / Math.PI;
    put(arrow, "path", lost ? {class: "cross", d: `M${x2 - 4} ${to_y - 4}l8 8m0 -8l-8 8`}
      : {class: "head", d: "M0 0l-8 -3.5v7z",
        transform: `translate(${x2} ${to_y})rotate(${angle})`});
    this.arrows.set(row, arrow);
  }

  // A change of a node's state: a label on its lane, or a square where that does not fit.
  /** @param {Row} row @param {number} y */
  draw_mark(row, y) {
    if (!["value", "conflict", "role"].includes(row.type)) return;
    const text = row.type === "value" ? state_text(row.states[0]).replace(" = ", "=")
      : row.role || "conflict";
    const fits = text.length * CHAR + 12 <= this.step, w = fits ? text.length * CHAR + 10 : 10;
    const style = row.type === "role" ? `tag ${row.role}` : `tag ${row.type}`;
    for (const node of row.nodes) {
      const x = this.lane_x(node), h = fits ? 17 : 10;
      put($("arrows"), "rect",
        {class: style, x: x - w / 2, y: y - h / 2, width: w, height: h, rx: 3});
      if (fits) put($("arrows"), "text", {x, y: y + 0.5}, text);
    }
  }
}
