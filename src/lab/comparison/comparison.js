// The page of `kvorum run --compare`. All times are in milliseconds.

/** @typedef {?{p50: number, p99: number, max: number}} Times */
/**
 * @typedef {Object} Timeline
 * @property {number} took
 * @property {number[][]} slices percent of the clients that are served, stalled and failing
 * @property {{from: number, to: number, text: string}[]} faults
 */
/**
 * @typedef {Object} Result
 * @property {string} name
 * @property {boolean} leaderless
 * @property {?{n: number, w: number, r: number, variant: string}} quorum of a level such as w=2,r=2
 * @property {boolean} session_tokens whether the clients passed them
 * @property {number} mean latency of all successful requests
 * @property {Times} read
 * @property {Times} write
 * @property {number} worst_wait
 * @property {boolean} has_unanswered_wait the worst wait is then a lower bound
 * @property {number} refused
 * @property {number} unknown
 * @property {number} reads
 * @property {number} writes
 * @property {number} stale
 * @property {Times} stale_age
 * @property {?number} conflict_losses
 * @property {number} messages per successful request; negative if there was none
 * @property {string} conflict the keyspace's conflict rule; empty if it is ordered
 * @property {number} runs
 * @property {string} verdict ok, violated, undecided or refused
 * @property {string} model
 * @property {string} why
 * @property {string} refused_command
 * @property {Timeline} timeline
 * @property {{state: string, text: string}} [invariant]
 */
/**
 * @typedef {Object} Comparison
 * @property {string} name
 * @property {string} conditions
 * @property {string[]} clients what they do, a sentence each
 * @property {string[]} notes
 * @property {number} stall the wait from which a client counts as stalled
 * @property {Result[]} results
 * @property {[string, number, number, number, number, string, string][]} levels the cost table
 * @property {string[][]} allowed the rows of the detailed table
 * @property {{level: string, model: string, folder: string, seed: string}[]} kept
 * @property {string} [invariant]
 * @property {string[]} [weakest]
 * @property {string} [untested] what the choice of the weakest levels does not cover
 * @property {string} faults_tried
 * @property {boolean} clients_move to the next node after each round or request
 */
/** @type {Comparison} */
const comparison = data;

/** @param {number} ms @returns {string} */
function formatMs(ms) {
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`;
  if (ms > 0 && ms < 0.01) return "<0.01 ms";
  return `${ms.toFixed(ms >= 10 ? 0 : ms >= 1 ? 1 : 2)} ms`;
}
/** @type {(value: number) => string} */
const formatCount = (count) => count.toLocaleString("en");
/** @type {(value: number) => string} */
const formatPercent = (percent) => `${+percent.toPrecision(2)}%`;
/** @type {(result: Result) => ?number} */
const stalePercent = (result) => result.reads ? 100 * result.stale / result.reads : null;

// A level that refuses the commands has not run the same workload.
const charted = comparison.results.filter((result) => !result.refused_command);

/**
 * @typedef {Object} Measure
 * @property {string} title
 * @property {string} [short] the title on a narrow screen
 * @property {(result: Result) => ?number} value null or undefined if it was not measured
 * @property {(value: number) => string} [format]
 * @property {(result: Result) => boolean} [isLowerBound]
 * @property {(result: Result) => string|false} [detail]
 * @property {boolean} [isAnomaly]
 */
/** @type {Measure} */
const READ = {title: "Median read", value: (r) => r.read?.p50, format: formatMs,
              detail: (r) => `p99 ${formatMs(r.read.p99)}`};
/** @type {Measure} */
const WRITE = {title: "Median write", value: (r) => r.write?.p50, format: formatMs,
               detail: (r) => `p99 ${formatMs(r.write.p99)}`};
/** @type {Measure} */
const WORST_WAIT = {title: "Worst wait", value: (r) => r.worst_wait, format: formatMs,
                    isLowerBound: (r) => r.has_unanswered_wait};
/** @type {Measure} */
const STALE = {title: "Stale reads", value: stalePercent, format: formatPercent, isAnomaly: true,
               detail: (r) => r.stale_age && `max ${formatMs(r.stale_age.max)}`};
/** @type {Measure[]} */
const COLUMNS = [
  READ,
  WRITE,
  WORST_WAIT,
  {title: "Messages per request", short: "Messages/op",
   value: (r) => r.messages < 0 ? null : r.messages, format: (count) => count.toFixed(1)},
  {title: "Refused", value: (r) => r.refused, format: formatCount, isAnomaly: true},
  {title: "Unknown", value: (r) => r.unknown, format: formatCount, isAnomaly: true},
  STALE,
  {title: "Lost to conflicts", short: "Conflicts", value: (r) => r.conflict_losses,
   format: formatCount, isAnomaly: true, isLowerBound: (r) => r.conflict_losses > 0,
   detail: (r) => r.conflict_losses > 0 && `of ${formatCount(r.writes)} writes`},
];
/** @type {Measure[]} */
const LATENCIES = [
  READ, WRITE, {title: "Mean latency", value: (r) => r.mean, format: formatMs}, WORST_WAIT,
];
/** @type {Measure[]} */
const STALENESSES = [
  {title: "Share of stale reads", value: stalePercent, format: formatPercent},
  {title: "Oldest stale read", value: (r) => r.reads ? r.stale_age?.max ?? 0 : null,
   format: (ms) => ms === 0 ? "0" : formatTick(+ms.toPrecision(3))},
];

/** @param {Measure} measure @param {Result} result @returns {string} */
function formatMeasure(measure, result) {
  const value = measure.value(result) ?? null;
  if (value === null) return "–";
  return (measure.isLowerBound?.(result) ? "≥" : "") + measure.format(value);
}

/**
 * Adds an element whose text marks code with backticks.
 * @param {HTMLElement} parent
 * @param {"a" | "span" | "li"} tag
 * @param {string} text
 */
function addProse(parent, tag, text) {
  const element = add(parent, tag);
  text.split("`").forEach((part, i) => add(element, i % 2 ? "code" : "span", part));
  return element;
}

/**
 * Adds the text, as a link if a run that shows the violation was kept.
 * @param {HTMLElement} parent
 * @param {string} text
 * @param {string} level
 * @param {string} model
 */
function addKeptLink(parent, text, level, model) {
  const kept = comparison.kept.find((run) => run.level === level && run.model === model);
  const element = addProse(parent, kept ? "a" : "span", text);
  if (!kept) return;
  element.href = `${encodeURIComponent(kept.folder)}/report.html`;
  element.title = `Report of the run with seed ${kept.seed}`;
}

/**
 * Adds a level's label, which wraps before its settings.
 * @param {HTMLElement} parent
 * @param {"span" | "td"} tag
 * @param {string} name
 */
function addLabel(parent, tag, name) {
  const label = add(parent, tag, "", "name");
  for (const part of name.split(/(?=[+=])/)) label.append(document.createElement("wbr"), part);
  return label;
}

function showApplication() {
  $("application").hidden = false;
  $("invariant").textContent = `Invariant: ${comparison.invariant}`;
  const count = comparison.weakest.length;
  const {runs} = comparison.results[0];
  const scope = (runs === 1 ? "this run" : `all ${runs} runs`) +
    (comparison.results.some((result) => result.session_tokens) ? " without session tokens" : "");
  $("weakest").textContent = count === 0 ? `No level is known to have kept it in ${scope}.`
    : `Weakest ${count === 1 ? "level" : "levels"} that kept it in ${scope}: `;
  add($("weakest"), "b", comparison.weakest.join(", "));
  if (comparison.untested) add($("weakest"), "span", ` (${comparison.untested})`, "untested");
  if (count > 0) {
    add($("weakest"), "small", `${count > 1 ? "None of them is weaker than another. " : ""}` +
        "A level that kept it here may break it with other timings or faults.");
  }
  for (const {name, invariant} of comparison.results) {
    const item = add($("outcomes"), "li");
    addLabel(item, "span", name);
    add(item, "span", invariant.state, `state ${invariant.state}`);
    addKeptLink(item, invariant.text, name, "invariant");
  }
}

/** @param {HTMLElement} row @param {Result} result */
function addMeasurements(row, result) {
  for (const column of COLUMNS) {
    const value = column.value(result) ?? null;
    const cell = add(row, "td", formatMeasure(column, result), value ? "" : "dim");
    cell.dataset.short = column.short ?? column.title;
    if (value === null || result.refused_command) continue;
    const max = Math.max(...charted.map((other) => column.value(other) ?? 0));
    const bar = add(cell, "i", undefined, column.isAnomaly ? "bar anomaly" : "bar");
    bar.style.width = value > 0 ? `${Math.max(2, 100 * value / max)}%` : "0";
    const detail = column.detail?.(result);
    if (detail) add(cell, "small", detail);
  }
}

function showSummary() {
  for (const note of comparison.notes) addProse($("notes"), "li", note);
  const head = add(add($("summary"), "thead"), "tr"), body = add($("summary"), "tbody");
  for (const title of ["Level", ...COLUMNS.map((column) => column.title), "Verdict"]) {
    add(head, "th", title);
  }
  for (const result of comparison.results) {
    const row = add(body, "tr", undefined, result.verdict);
    add(addLabel(row, "td", result.name), "small",
        result.leaderless ? `leaderless, ${result.conflict}` : "ordered");
    addMeasurements(row, result);
    const cell = add(row, "td", undefined, `verdict state ${result.verdict}`);
    cell.title = result.why || `Checked with the model ${result.model}`;
    if (result.verdict === "refused") {
      add(cell, "span", `refuses ${result.refused_command}`);
    } else if (result.verdict === "ok") {
      add(cell, "span", "guarantee met");
    } else {
      addKeptLink(cell, `guarantee ${result.verdict}`, result.name, result.model);
    }
  }
}

function showDetails() {
  const head = add(add($("levels"), "thead"), "tr"), body = add($("levels"), "tbody");
  add(head, "th");
  for (const result of comparison.results) add(head, "th", result.name);
  const costs = [
    ["successful requests", ...comparison.levels.map((level) => formatCount(level[1]))],
    ["mean latency", ...comparison.levels.map((level) => formatMs(level[2]))],
    ["fsyncs per request", ...comparison.levels.map((level) => level[6])],
  ];
  for (const [name, ...cells] of [...comparison.allowed, ...costs]) {
    const row = add(body, "tr");
    add(row, "td", name);
    cells.forEach((text, i) => {
      const cell = add(row, "td", undefined, /^(violation|broken)/.test(text) ? "violation" : "");
      addKeptLink(cell, text, comparison.results[i].name, name);
    });
  }
}

function showCharts() {
  const latency = LATENCIES[/** @type {HTMLSelectElement} */ ($("latency")).selectedIndex];
  const staleness = STALENESSES[/** @type {HTMLSelectElement} */ ($("staleness")).selectedIndex];
  const points = charted.map((result) => ({
    name: result.name, ms: latency.value(result), staleness: staleness.value(result),
    state: result.invariant?.state ?? "",
    text: `${formatMeasure(latency, result)}, ${formatMeasure(staleness, result)}`,
  })).filter((point) => point.ms > 0 && point.staleness !== null);
  drawScatter($("scatter"), points, staleness);
  drawAvailability($("availability"), charted);
  const missing = comparison.results.filter(({name}) => !points.some((p) => p.name === name));
  $("scatter-caption").textContent = [
    points.length > 0 && "Lower and further left is better.",
    points.length > 0 && comparison.invariant &&
      "Green dots kept the invariant, and red rings broke it.",
    missing.length > 0 && `Not drawn, because commands were refused or there was nothing to ` +
      `measure: ${missing.map((result) => result.name).join(", ")}.`,
  ].filter(Boolean).join(" ");
}

function setUpCharts() {
  for (const [id, choices] of Object.entries({latency: LATENCIES, staleness: STALENESSES})) {
    for (const choice of choices) add($(id), "option", choice.title);
    $(id).addEventListener("change", showCharts);
  }
  // A stall during a fault dominates the mean, so the default is a median.
  /** @type {HTMLSelectElement} */ ($("latency")).selectedIndex =
    Math.max(0, LATENCIES.findIndex(({value}) => charted.some(value)));
  const legend = {served: "served", stalled: `waiting over ${formatMs(comparison.stall)}`,
                  failing: "failing", fault: "fault"};
  for (const [style, text] of Object.entries(legend)) {
    const entry = add($("availability-legend"), "span");
    add(entry, "i", undefined, style);
    entry.append(text);
  }
  const faults = charted.map((result) => result.timeline.faults);
  for (const fault of faults.reduce((a, b) => b.length >= a.length ? b : a, [])) {
    const item = add($("faults"), "li", `Fault from ${formatMs(fault.from)}: `);
    add(item, "code", fault.text);
  }
  $("clients-move").hidden = !comparison.clients_move || $("faults").childElementCount === 0;
  addEventListener("resize", showCharts);
}

choose_theme();
say($("title"), `${comparison.name}: consistency levels compared`);
say($("conditions"), comparison.conditions.replace(`${comparison.name}: `, ""));
if (comparison.invariant) showApplication();
for (const sentence of comparison.clients) addProse($("clients"), "li", sentence);
say($("faults-tried"), `Faults tried: ${comparison.faults_tried}.`);
showQuorumMaps(charted, [WRITE, READ, STALE]);
showSummary();
showDetails();
setUpCharts();
showCharts();
