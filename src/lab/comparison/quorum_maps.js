// Heat maps of a comparison's results, with W on one axis and R on the other.

/**
 * @param {Result[]} results
 * @param {"w" | "r"} axis
 * @returns {number[]} the counts that occur, ascending
 */
function countsOn(results, axis) {
  return [...new Set(results.map((result) => result.quorum[axis]))].sort((a, b) => a - b);
}

/**
 * @param {HTMLElement} parent
 * @param {Result[]} results that differ only in W and R
 * @param {Measure} measure
 */
function addQuorumMap(parent, results, measure) {
  const {n} = results[0].quorum, ws = countsOn(results, "w"), rs = countsOn(results, "r");
  const max = Math.max(...results.map((result) => measure.value(result) ?? 0));
  const table = add(parent, "table", undefined, measure.isAnomaly ? "map anomaly" : "map");
  add(table, "caption", measure.title);
  // R rises from the bottom, as on the axis of a chart.
  for (const r of rs.toReversed()) {
    const row = add(table, "tr");
    add(row, "th", `R=${r}`).scope = "row";
    for (const w of ws) {
      const result = results.find(({quorum}) => quorum.w === w && quorum.r === r);
      const value = (result && measure.value(result)) ?? null;
      const cell = add(row, "td", result ? formatMeasure(measure, result) : "–");
      cell.classList.toggle("overlaps", r + w > n);
      cell.style.setProperty("--share", `${value ? value / max : 0}`);
      cell.title = [`W=${w}, R=${r}`, r + w > n && "R + W > N",
                    value === null ? "not measured" : measure.detail(result)]
          .filter(Boolean).join("; ");
    }
  }
  const axis = add(table, "tr");
  add(axis, "th");
  for (const w of ws) add(axis, "th", `W=${w}`).scope = "col";
}

/**
 * One row of maps for each series of levels that differ only in W and R.
 * @param {Result[]} results
 * @param {Measure[]} measures
 */
function showQuorumMaps(results, measures) {
  const counted = results.filter((result) => result.quorum);
  for (const series of Map.groupBy(counted, ({quorum}) => quorum.variant).values()) {
    if (series.length < 2) continue;
    const {n, variant} = series[0].quorum;
    $("quorums").hidden = false;
    add($("quorum-maps"), "h3", [`N=${n}`, variant].filter(Boolean).join(", "));
    const maps = add($("quorum-maps"), "div", undefined, "maps");
    maps.style.setProperty("--columns", `${countsOn(series, "w").length}`);
    for (const measure of measures) addQuorumMap(maps, series, measure);
  }
}
