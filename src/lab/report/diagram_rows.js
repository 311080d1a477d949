// The rows of the message diagram: what each event says, and which of them the filters keep.

const TOPICS = {
  request: "client requests", election: "elections", replication: "replication",
  ack: "acknowledgements", read: "reads", repair: "repair", value: "values",
  background: "heartbeats and background",
};
const LATE_NS = 10e6;  // a message that takes longer gets a line of text where it arrives
// The label and the tooltip of a message that did not arrive, by its delivery.
/** @type {Record<string, [string, string]>} */
const FATES = {
  dropped: ["not delivered", "A later message on this link arrived"],
  pending: ["not delivered", "No later message on this link had arrived when the run ended"],
  "link down": ["not delivered: the link is down", "The sender had no connection"],
  "node down": ["not delivered: the node is down", "The node was not running"],
};
/** @type {(row: Row) => boolean} */
const is_lost = (row) => row.delivery in FATES;

// An initial value that several nodes have becomes one row.
/** @type {(all: Row[]) => Row[]} */
function join_values(all) {
  const joined = [], initial = new Map();
  for (const row of all) {
    row.nodes = row.node ? [row.node] : [];
    const same = row.initial && row.type === "value" ? JSON.stringify(row.states) : null;
    if (initial.has(same)) {
      initial.get(same).nodes.push(row.node);
      continue;
    }
    if (same) initial.set(same, row);
    joined.push(row);
  }
  return joined;
}

// Adds topic and keys to each row, and links the two ends of each message.
/** @type {(all: Row[]) => Row[]} */
function link_rows(all) {
  const sends = new Map(all.filter((row) => row.type === "send").map((row) => [row.id, row]));
  return all.filter((row) => {
    if (row.type === "receive") {
      const sent = row.sent = sends.get(row.send);
      if (!sent) return false;
      Object.assign(row, {topic: sent.topic, keys: sent.keys, nodes: sent.nodes});
      sent.received = row;
    } else if (row.type === "send") {
      row.nodes.push(row.to);
      if (row.partition === 0) row.keys = [];  // the metadata group's keys are internal
    } else if (row.type === "request" || row.type === "reply") {
      Object.assign(row, {topic: "request", keys: [row.key]});
    } else if (row.type === "value" || row.type === "conflict") {
      Object.assign(row, {topic: "value", keys: [row.states[0].key]});
    } else if (row.type === "role") {
      row.topic = "election";
    }
    return true;
  });
}

// Gives each row the condition of every node's lane below it: "", "leader" or "down".
/** @type {(all: Row[]) => void} */
function trace_lanes(all) {
  /** @type {Record<number, string>} */
  let lanes = {};
  const paused = new Map();
  /** @type {(node: number, state: string) => void} */
  const set = (node, state) => { lanes = {...lanes, [node]: state}; };
  for (const row of all) {
    const verb = row.type === "fault" && row.node ? row.text.split(" ")[0] : "";
    if (verb === "pause" && !paused.has(row.node)) paused.set(row.node, lanes[row.node]);
    if (["kill", "stop", "pause"].includes(verb)) set(row.node, "down");
    for (const [node, state] of paused) {
      if (row.type !== "end" && !(verb && verb !== "pause" && node === row.node)) continue;
      if (!verb || verb === "resume") set(node, state);
      paused.delete(node);
    }
    if (row.type === "restart") set(row.node, "");
    if (row.type === "role" && row.partition === 1 && lanes[row.node] !== "down") {
      set(row.node, row.role === "leader" ? "leader" : "");
    }
    row.lanes = lanes;
  }
}

// Marks the client requests that were sent to a node that was not running.
/** @type {(all: Row[]) => void} */
function mark_lost_requests(all) {
  const dead = new Set();
  for (const row of all) {
    if (row.type === "fault" && /^(kill|stop) /.test(row.text)) dead.add(row.node);
    if (row.type === "restart") dead.delete(row.node);
    if (row.type === "request" && row.unanswered && dead.has(row.node)) row.delivery = "node down";
  }
}

// The value and the vector clock of each write, by key and dot, from where it first appears.
/** @type {(all: Row[]) => Writes} */
function index_writes(all) {
  const writes = new Map();
  for (const row of all) {
    for (const {key, siblings, clock} of row.type === "conflict" ? [] : row.states || []) {
      for (const {value, dot} of siblings) {
        if (dot && !writes.has(`${key} ${dot}`)) writes.set(`${key} ${dot}`, {value, clock});
      }
    }
  }
  return writes;
}

/** @type {(given: DiagramData) => Row[]} */
function prepare_rows({rows: given, finished}) {
  const after = given.findIndex((row) => row.at > finished);
  if (after > 0) given.splice(after, 0, {type: "end", at: finished});
  const all = link_rows(join_values(given));
  trace_lanes(all);
  mark_lost_requests(all);
  all.forEach((row, order) => { row.order = order; });
  return all;
}

// Faults and restarts always stay.
/** @type {(all: Row[], filter: RowFilter) => Row[]} */
function filter_rows(all, {topics, key, node, lost_only}) {
  return all.filter((row) => {
    if (!row.topic) return true;
    if (lost_only && !is_lost(row)) return false;
    return topics.has(row.topic) && (!node || row.nodes.includes(node)) &&
      (key === null || !row.keys || row.keys.includes(key));
  });
}

// --- text ----------------------------------------------------------------------------------------

/** @type {(state: KeyState) => string} */
function state_text({key, siblings}) {
  const values = siblings.map(({value}) => value ?? "(deleted)");
  return values.length ? `${key} = ${values.join(" | ")}` : `${key} is absent`;
}
/** @type {(line: HTMLElement, state: KeyState) => void} */
function add_state(line, state) {
  add(line, "span", state_text(state), "state");
  if (state.clock) {
    const dots = state.siblings.map(({dot}) => dot).join(", ");
    add(line, "span", state.clock, "clock").title = "Vector clock";
    if (dots && `[${dots}]` !== state.clock) add(line, "span", `version ${dots}`, "detail");
  } else if (state.index) {
    add(line, "span", `index ${state.index}`, "clock").title = "Applied log index";
  }
}

/** @type {(line: HTMLElement, row: Row, writes: Writes) => void} */
function add_conflict(line, row, writes) {
  const {key, siblings: [winner, loser]} = row.states[0];
  /** @type {(write: KeyState["siblings"][0]) => void} */
  const add_write = ({dot, value}) => {
    const known = writes.get(`${key} ${dot}`);
    if (known || value) add(line, "span", state_text({key, siblings: [known || {value}]}), "state");
    add(line, "span", known ? known.clock : dot, "clock");
  };
  add(line, "b", "Conflict");
  add_write(winner);
  add(line, "span", "wins over concurrent", "detail");
  add_write(loser);
}

/** @type {(line: HTMLElement, row: Row) => void} */
function add_fate(line, row) {
  if (!is_lost(row)) return;
  const [label, tooltip] = FATES[row.delivery];
  add(line, "span", label, "fate").title = tooltip;
}

/** @type {(line: HTMLElement, row: Row, partitions: number) => void} */
function add_send(line, row, partitions) {
  add(line, "span", `${row.node}→${row.to}`, "route");
  add(line, "b", row.name);
  for (const state of row.states || []) add_state(line, state);
  const group = row.partition === 0 ? "metadata group"
    : partitions > 1 && !row.keys.length ? `partition ${row.partition}` : "";
  const detail = [row.detail, group].filter(Boolean).join(", ");
  if (detail) add(line, "span", detail, "detail");
  add_fate(line, row);
}

/**
 * @type {(line: HTMLElement, row: Row, context: {writes: Writes, partitions: number}) => unknown}
 */
function fill_line(line, row, context) {
  const who = () => add(line, "span",
    row.nodes.length > 1 ? `nodes ${row.nodes.join(", ")}` : `node ${row.node}`, "route");
  switch (row.type) {
    case "send": return add_send(line, row, context.partitions);
    case "receive":
      if (row.at - row.sent.at < LATE_NS) return;
      add(line, "span", `${row.sent.node}→${row.node}`, "route");
      return add(line, "span", `${row.sent.name} arrives after ${lasted(row.at - row.sent.at)}`,
        "detail");
    case "request":
      add(line, "span", `client ${row.client}`, "route");
      add(line, "b", row.text);
      add(line, "span", row.level, "detail");
      return add_fate(line, row);
    case "reply":
      add(line, "span", `client ${row.client}`, "route");
      return add(line, "b", row.text, row.failed ? "fate" : "");
    case "value":
      who();
      if (row.states[0].siblings.length) {
        add(line, "span", row.initial ? "initially" : "applies", "detail");
      }
      return add_state(line, row.states[0]);
    case "conflict":
      who();
      return add_conflict(line, row, context.writes);
    case "role":
      who();
      add(line, "b", row.role);
      return add(line, "span", `term ${row.term}` +
        (context.partitions > 1 ? `, partition ${row.partition}` : ""), "detail");
    case "restart":
      who();
      return add(line, "b", "starts");
    case "fault": return add(line, "b", row.text);
    default: return add(line, "span", "The clients have finished, and all faults are removed.");
  }
}
