// What the pages about a history share: its operations, words and times, rows with lanes, and the
// window on them that is moved and zoomed. A page defines draw(), which shows `rows` between the
// times `from` and `to`.
const KINDS = ["get", "put", "delete", "cas", "append", "incr", "enqueue", "dequeue"];
const [OK, FAILED, UNKNOWN] = [0, 1, 2];
const AXIS = 26, BAR = 18, GAP = 3;

// --- the history ---------------------------------------------------------------------------------

const ops = data.ops.map((o, i) => ({
  i, client: o[0], key: o[1], kind: o[2], ended: o[3], start: o[4], end: o[5], value: o[6],
  expect: o[7], line: o[8], by: o[9], level: o[10], node: o[11], final: o[12] === 1,
  neverRan: o[13] === 1, no: 0,
}));
data.core.forEach((i, n) => { ops[i].no = n + 1; });
const core = data.core.map((i) => ops[i]);
// The first result for which the longest valid order has no position, if there is such an order.
const unplaced = ops[data.unplaced];
// The part of the contradiction that is marked, with its arrows. Many marks would hide that result.
const MAX_MARKED = 8;
const distance = (o) => Math.abs(o.no - unplaced.no);
const outlined = !unplaced ? core
  : core.toSorted((a, b) => distance(a) - distance(b)).slice(0, MAX_MARKED)
    .sort((a, b) => a.no - b.no);
for (const o of outlined) o.outlined = true;
const is_drawn = ([a, b]) => !unplaced || (ops[a].outlined && ops[b].outlined);
const arrows = data.edges.filter(is_drawn);
let first = Infinity, last = -Infinity, span = 1;
function widen(a, b) {
  first = Math.min(first, a);
  last = Math.max(last, b);
  span = Math.max(last - first, 1);
}
const busy = new Set(ops.filter((o) => !o.final).map((o) => o.client));
for (const o of ops) {
  widen(o.start, o.end === null ? o.start : o.end);
  if (o.final && o.node && !busy.has(o.client)) data.clients[o.client] = `node ${o.node} at rest`;
}
// The stretches of a long history that are not on the page.
const omitted = (data.omitted || []).map(([start, end, count]) =>
  ({start, end, text: `${count.toLocaleString("en")} operations not shown`}));
if (!ops.length) { first = 0; last = 1; }

const named = (c) => /^\d+$/.test(data.clients[c]) ? `client ${data.clients[c]}` : data.clients[c];
const shown = (text) => text === null ? "absent" : text;
function words(o) {
  const key = data.keys[o.key];
  switch (KINDS[o.kind]) {
    case "get": return `get ${key}` + (o.ended === OK ? ` = ${shown(o.value)}` : "");
    case "put": return `put ${key} = ${shown(o.value)}`;
    case "append": return `append ${key} + ${shown(o.value)}`;
    case "enqueue": return `enqueue ${key} + ${shown(o.value)}`;
    case "dequeue": return `dequeue ${key}` + (o.ended === OK ? ` = ${o.value ?? "nothing"}` : "");
    case "cas": return `cas ${key} ${shown(o.expect)} to ${shown(o.value)}`;
    case "incr": return `incr ${key} by ${o.by}` + (o.value === null ? "" : ` = ${o.value}`);
    default: return `delete ${key}`;
  }
}
// Empty if the operation succeeded.
function failure(o) {
  if (o.ended === OK) return "";
  return o.ended === UNKNOWN ? "outcome unknown" : o.neverRan ? "never ran" : "failed";
}
const with_outcome = (o) => failure(o) ? `${words(o)} (${failure(o)})` : words(o);
function outcome(o) {
  if (o.ended === UNKNOWN) return "unknown: at any time after its start, or never";
  return failure(o) || (o.final ? "ok, a final read" : "ok");
}

const UNITS = [["s", 1e9], ["ms", 1e6], ["µs", 1e3], ["ns", 1]];
// `step` decides on the unit and the digits.
function time(ns, step) {
  if (data.untimed) return ns + data.base < 1 ? "" : exact(ns);
  ns += data.base;
  const [unit, worth] = UNITS.find(([, w]) => step >= w * 0.99) || UNITS[3];
  const digits = step >= worth ? 0 : 3;
  return `${(ns / worth).toFixed(digits)} ${unit}`;
}
function exact(ns) {
  ns += data.base;
  if (data.untimed) return `event ${ns}`;
  const worth = Math.abs(ns) >= 1e6 || ns === 0 ? 1e6 : Math.abs(ns) >= 1e3 ? 1e3 : 1;
  const unit = worth === 1e6 ? "ms" : worth === 1e3 ? "µs" : "ns";
  return `${Number((ns / worth).toFixed(3))} ${unit}`;
}
function lasted(ns) {
  if (data.untimed) return `${ns} event${ns === 1 ? "" : "s"}`;
  const [unit, worth] = UNITS.find(([, w]) => ns >= w) || UNITS[3];
  return `${Number((ns / worth).toPrecision(4))} ${unit}`;
}

// --- rows: of each client, with lanes where it overlaps itself -----------------------------------

let rows = [], height = 0;
function put_in_lanes(row, mine) {
  row.lanes = [];
  mine.sort((a, b) => a.start - b.start || b.no - a.no || a.i - b.i).forEach((o, n) => {
    // An open end is drawn up to what the client did next.
    const next = mine.slice(n + 1, n + 3).find((p) => p.start > o.start);
    o.stop = o.end !== null ? o.end : next ? next.start : last + span * 0.03;
    let lane = row.lanes.findIndex((l) => l[l.length - 1].stop <= o.start);
    if (lane < 0) lane = row.lanes.push([]) - 1;
    row.lanes[lane].push(o);
    o.row = row;
    o.lane = lane;
  });
  return row;
}
function by_client(some) {
  const of = new Map();
  for (const o of some) {
    if (!of.has(o.client)) of.set(o.client, []);
    of.get(o.client).push(o);
  }
  return of;
}
const alike = (a, b) => a.localeCompare(b, undefined, {numeric: true});

// The index of the first operation of a lane that ends at or after a time.
function first_after(lane, time_) {
  let low = 0, high = lane.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (lane[middle].stop < time_) low = middle + 1; else high = middle;
  }
  return low;
}

// `slack` is the distance in pixels by which the pointer may miss a bar.
function hit(px, py, slack = 3) {
  if (px < gutter || py < AXIS) return null;
  const y = py - AXIS + scroll;
  const row = rows.find((r) => y >= r.top && y < r.top + r.height);
  if (!row) return null;
  const lane = row.lanes[Math.floor((y - row.top - row.pad + GAP / 2) / (BAR + GAP))];
  if (!lane) return null;
  const miss = (o) => Math.max(x(o.start) - px, px - x(o.stop), o.no ? 0 : 3);
  let found = null;
  for (let n = first_after(lane, t(px - slack)); n < lane.length; ++n) {
    const o = lane[n];
    if (o.start > t(px + slack)) break;
    if (!found || miss(o) < miss(found) || (miss(o) === miss(found) && o.no)) found = o;
  }
  return found;
}

const CHAR = 6.65;  // of the 11 px monospace font
function label(o, room) {
  const fits = (s) => s.length * CHAR + 8 <= room;
  if (KINDS[o.kind] === "incr" && o.value === null) return [words(o), `${o.by}`].find(fits) || "";
  const short = KINDS[o.kind] === "cas" ? `${shown(o.expect)}→${shown(o.value)}`
    : KINDS[o.kind] === "delete" ? data.keys[o.key]
    : `${data.keys[o.key]}=${o.ended === OK || KINDS[o.kind] !== "get" ? shown(o.value) : "?"}`;
  return [words(o), short, shown(o.value)].find(fits) || "";
}

// --- the window on them --------------------------------------------------------------------------

const view = $("view");
let width = 0, tall = 0, gutter = 90;      // CSS pixels
let from = first, to = last, scroll = 0;   // what is seen
let hovered = null;

let time_scale = new TimeScale([]);
let axis_from = from, axis_to = to;        // their positions on that scale
const on_axis = (at) => time_scale.position(at);

const x = (t) => gutter + (on_axis(t) - axis_from) / (axis_to - axis_from) * (width - gutter);
const t = (px) =>
  time_scale.instant(axis_from + (px - gutter) / (width - gutter) * (axis_to - axis_from));
const top_of = (o) => AXIS + o.row.top + o.row.pad + o.lane * (BAR + GAP) - scroll;

// From an operation to one that must stand behind it: the line and the tip as SVG paths, and the
// middle of a label.
function arrow(p, q) {
  const forward = p.end !== null && p.end <= q.start;
  const x1 = forward ? x(p.end) : x((p.start + p.stop) / 2);
  const x2 = forward ? x(q.start) : x((q.start + q.stop) / 2);
  const p_top = top_of(p) - 3, q_top = top_of(q) - 3, bar = BAR + 6;
  const down = q_top > p_top, same = q_top === p_top;
  const y1 = down ? p_top + bar : p_top, y2 = down || same ? q_top : q_top + bar;
  const lift = same ? -28 : (y2 - y1) * 0.5, bend = same ? -28 : -lift;
  const side = same || down ? -1 : 1;
  return {
    line: `M${x1} ${y1}C${x1} ${y1 + lift} ${x2} ${y2 + bend} ${x2} ${y2 + 5 * side}`,
    tip: `M${x2} ${y2}l-4.5 ${8 * side}h9z`,
    x: (x1 + x2) / 2, y: (y1 + y2) / 2 + (same ? -21 : 0),
  };
}

// Arrows need room above the rows of the contradiction, and more where one passes over its own row.
function room_for_arrows(row) {
  if (!outlined.some((o) => o.row === row)) return 0;
  return arrows.some(([a, b]) => ops[a].row === row && ops[b].row === row) ? 32 : 18;
}

// Where the arrows' labels find room: they give way to the contradiction's operations and to each
// other, and one without room is left to the list above.
function place_labels(labels) {
  const taken = outlined.filter((o) => o.row).map((o) => {
    const b = x(o.stop), a = Math.min(x(o.start), b - 22);
    return {x: (a + b) / 2, y: top_of(o) + BAR / 2, w: b - a};
  });
  const placed = [];
  for (const {why, x: at, y: cy} of labels) {
    if (at < gutter || at > width) continue;
    const text = why.length > 44 ? why.slice(0, 43) + "…" : why, w = text.length * CHAR + 14;
    const cx = Math.max(gutter + w / 2 + 3, Math.min(at, width - w / 2 - 3));
    const clear = (dy) => cy + dy > AXIS + 10 && taken.every((l) =>
      Math.abs(l.x - cx) > (l.w + w) / 2 + 4 || Math.abs(l.y - cy - dy) > 20);
    const by = [0, 21, -21, 42, -42].find(clear);
    if (by === undefined) continue;
    const label = {text, x: cx, y: cy + by, w};
    taken.push(label);
    placed.push(label);
  }
  return placed;
}

// The arguments are positions on the time scale.
function show(a, b) {
  const end = on_axis(last), whole = Math.max(end - first, 1);
  const least = 20, most = whole * 1.3 + 20;
  const size = Math.min(Math.max(b - a, least), most);
  const middle = Math.min(Math.max((a + b) / 2, first - whole * 0.1), end + whole * 0.1);
  axis_from = middle - size / 2;
  axis_to = middle + size / 2;
  from = time_scale.instant(axis_from);
  to = time_scale.instant(axis_to);
  redraw();
}
function zoom(factor, instant = t((gutter + width) / 2)) {
  const at = on_axis(instant);
  show(at - (at - axis_from) * factor, at + (axis_to - at) * factor);
}
function move(share) {
  const by = (axis_to - axis_from) * share;
  show(axis_from + by, axis_to + by);
}
function scroll_to(y) {
  scroll = Math.max(0, Math.min(y, height - (tall - AXIS)));
  redraw();
}
function show_all() {
  const end = on_axis(last), whole = Math.max(end - first, 1);
  show(first - whole * 0.02, end + whole * 0.04);
}
function show_around(some) {
  const a = on_axis(Math.min(...some.map((o) => o.start)));
  const b = on_axis(Math.max(...some.map((o) => o.end === null ? o.start : o.end)));
  const around = Math.max((b - a) * 0.18, 10);
  scroll_to(0);
  show(a - around, b + around);
}
function show_near(o) {
  const start = on_axis(o.start), size = Math.max((on_axis(o.stop) - start) * 8, 40);
  scroll_to(o.row.top - (tall - AXIS) / 2);
  show(start - size / 2, start + size);
  hovered = o;
}

let asked = false;
function redraw() {
  if (!asked) {
    asked = true;
    requestAnimationFrame(() => { asked = false; draw(); });
  }
}

// The times at which the axis has a mark.
function step_of(room) {
  const rough = (axis_to - axis_from) / Math.max(room / 110, 1);
  const power = 10 ** Math.floor(Math.log10(rough));
  return Math.max(1, [1, 2, 5, 10].find((m) => m * power >= rough) * power);
}
const visible_gaps = () => time_scale.gaps.filter((gap) => gap.end > from && gap.start < to);
// In pixels, with a text if it fits.
function visible_omissions() {
  return omitted.filter(({start, end}) => end > from && start < to).map(({start, end, text}) => {
    const left = Math.max(x(start), gutter), w = Math.min(x(end), width) - left;
    return {left, w, text: [text, "not shown"].find((s) => s.length * CHAR + 8 <= w) || ""};
  });
}
// The column that highlights the unplaced operation, in pixels. Null if it is out of view.
const UNPLACED = "no valid position";
function unplaced_band() {
  if (!unplaced?.row || unplaced.stop < from || unplaced.start > to) return null;
  const left = Math.max(x(unplaced.start) - 3, gutter);
  return {left, w: Math.min(x(unplaced.stop) + 3, width) - left};
}
// One where each gap ends, and regular ones between the gaps, as far as their labels have room.
function marks_between_gaps(step) {
  const gaps = visible_gaps(), starts = [from, ...gaps.map((gap) => gap.end)];
  const times = starts.slice(1), out = [];
  starts.forEach((start, n) => {
    const begin = Math.ceil((start + data.base) / step) * step - data.base;
    for (let at = begin; at <= (gaps[n]?.start ?? to); at += step) times.push(at);
  });
  for (const at of times) {
    const px = Math.round(x(at)) + 0.5;
    if (px < width - 70 && out.every(([other]) => Math.abs(other - px) > 85)) {
      out.push([px, exact(at)]);
    }
  }
  return out;
}
function marks() {
  const step = step_of(width - gutter), out = [];
  if (visible_gaps().length) return marks_between_gaps(step);
  const begin = Math.ceil((from + data.base) / step) * step - data.base;
  for (let at = begin; at <= to; at += step) {
    if (Math.round(x(at)) >= gutter) out.push([Math.round(x(at)) + 0.5, time(at, step)]);
  }
  return out;
}

// --- the page around them ------------------------------------------------------------------------

let more_facts = () => {};  // that a page knows of an operation: (list, o)
function tell(o, event) {
  const tip = $("tip");
  if (!o) return hide_tip();
  tip.replaceChildren();
  add(tip, "div", words(o), "op mono");
  const list = add(tip, "dl");
  fact(list, "client", data.clients[o.client]);
  fact(list, "outcome", outcome(o));
  fact(list, "began", exact(o.start));
  if (o.end !== null) fact(list, "ended", `${exact(o.end)} (${lasted(o.end - o.start)} later)`);
  if (o.level) fact(list, "level", o.level);
  if (o.node) fact(list, "node", o.node);
  if (o.line) fact(list, "line", o.line);
  more_facts(list, o);
  show_tip(event);
}

// The answer, the contradicting operations, and why each must stand before another.
function fill_verdict(show_one) {
  $("answer").textContent = data.answer;
  $("answer").classList.add(data.answer);
  $("model").textContent = data.model;
  say($("sentence"), data.sentence);
  for (const o of core) {
    const row = add($("core"), "tr", undefined, "pick");
    add(add(row, "td", undefined, "num"), "span", o.no, "no");
    const cell = add(row, "td", with_outcome(o), "op");
    if (o === unplaced) {
      row.classList.add("unplaced");
      add(cell, "b", UNPLACED);
    }
    add(row, "td", named(o.client), "who");
    add(row, "td", `${exact(o.start)} – ${o.end === null ? "?" : exact(o.end)}`, "when");
    add(row, "td", o.line ? `line ${o.line}` : "", "line");
    row.addEventListener("click", () => show_one(o));
  }
  const order = ([a, b, why]) => `${ops[a].no} before ${ops[b].no}: ${why}`;
  arrows.forEach((edge, n) => fact($("facts"), n ? "" : "order", order(edge)));
  const undrawn = data.edges.filter((edge) => !is_drawn(edge));
  if (undrawn.length) {
    const more = add(fact($("facts"), arrows.length ? "" : "order"), "details");
    add(more, "summary", `${undrawn.length} more, not drawn`);
    for (const edge of undrawn) add(more, "div", order(edge));
  }
  if (data.fits) {
    const many = data.fits === 1 ? "one operation"
      : `${data.fits.toLocaleString("en")} operations, one after another`;
    fact($("facts"), "fits", many + (data.state ? `, then ${data.state}` : ""));
  }
}
// Scrolls a long list of contradicting operations, but not the page.
function scroll_to_unplaced() {
  const row = $("core").querySelector(".unplaced"), list = $("core").parentElement;
  const bottom = (element) => element.getBoundingClientRect().bottom;
  if (row) list.scrollTop += bottom(row) - bottom(list) + 8;
}
function count_of_operations() {
  const some = ops.length < data.total
    ? `, here the ${core.length ? "" : "first "}${ops.length.toLocaleString("en")}` +
      (core.length ? " nearest to the contradiction" : "") : "";
  return `${data.total.toLocaleString("en")} operations${some}`;
}

// --- hand and eye --------------------------------------------------------------------------------

// Where in the view an event is.
function place(event) {
  const box = view.getBoundingClientRect();
  return [event.clientX - box.left, event.clientY - box.top];
}
let drag = null;
view.addEventListener("pointerdown", (event) => {
  drag = {x: event.clientX, y: event.clientY, from: axis_from, to: axis_to, scroll};
  view.setPointerCapture(event.pointerId);
  view.classList.add("drag");
});
function inspect(o, event) {
  if (o !== hovered) {
    hovered = o;
    redraw();
  }
  tell(o, event);
}
view.addEventListener("pointermove", (event) => {
  if (drag) {
    const by = (event.clientX - drag.x) / (width - gutter) * (drag.to - drag.from);
    scroll_to(drag.scroll - (event.clientY - drag.y));
    show(drag.from - by, drag.to - by);
    return;
  }
  inspect(hit(...place(event)), event);
});
const drop = () => { drag = null; view.classList.remove("drag"); };
// A finger cannot hover, so a tap shows the details until the next one.
const FINGER = 12;  // pixels
view.addEventListener("pointerup", (event) => {
  const is_tap = drag && Math.hypot(event.clientX - drag.x, event.clientY - drag.y) < FINGER;
  drop();
  if (is_tap && event.pointerType !== "mouse") inspect(hit(...place(event), FINGER), event);
});
view.addEventListener("pointercancel", drop);
view.addEventListener("pointerleave", (event) => {
  if (event.pointerType === "mouse") inspect(null);
});
view.addEventListener("wheel", (event) => {
  event.preventDefault();
  const by = event.deltaY * (event.deltaMode === 1 ? 16 : 1), [px] = place(event);
  if (px < gutter) scroll_to(scroll + by);
  else if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
    move((event.deltaX || by) / (width - gutter));
  } else zoom(Math.exp(Math.max(-1, Math.min(1, by / 300))), t(px));
}, {passive: false});
view.addEventListener("dblclick", (event) => zoom(0.4, t(place(event)[0])));
function on_keys(does) {
  view.addEventListener("keydown", (event) => {
    if (does[event.key] && !event.ctrlKey && !event.metaKey && !event.altKey) {
      does[event.key](event);
      event.preventDefault();
    }
  });
}
