// The two charts of a comparison. They are drawn in pixels, and again when the page is resized.

/**
 * @param {Element} parent
 * @param {string} tag
 * @param {Object<string, string|number>} attributes
 * @param {string} [text]
 * @returns {Element}
 */
function addShape(parent, tag, attributes, text) {
  const shape = document.createElementNS(parent.namespaceURI, tag);
  for (const [name, value] of Object.entries(attributes)) shape.setAttribute(name, `${value}`);
  if (text !== undefined) shape.textContent = text;
  return parent.appendChild(shape);
}

/** @param {Element} svg @param {number} height @returns {number} its width */
function resetChart(svg, height) {
  svg.replaceChildren();
  svg.setAttribute("height", `${height}`);
  return svg.getBoundingClientRect().width;
}

/** @param {number} ms @returns {string} */
function formatTick(ms) {
  return ms >= 1000 ? `${+(ms / 1000).toPrecision(6)} s` : `${+ms.toPrecision(6)} ms`;
}

/**
 * Round values from 0 to `max` or just beyond.
 * @param {number} max
 * @param {number} count the most intervals
 * @returns {number[]}
 */
function linearTicks(max, count) {
  const power = 10 ** Math.floor(Math.log10(max / count));
  const step = [1, 2, 5, 10].map((factor) => factor * power).find((s) => s * count >= max);
  return Array.from({length: Math.ceil(max / step) + 1}, (_, i) => +(i * step).toPrecision(6));
}

/** @typedef {{left: number, right: number, top: number, bottom: number}} Box */

/**
 * The free place for a label that is nearest to its point.
 * @param {{x: number, y: number}} point
 * @param {number} length of the label
 * @param {Box} plot
 * @param {Box[]} taken by points and other labels
 * @returns {Box}
 */
function placeLabel({x, y}, length, plot, taken) {
  const LINE = 14;
  /** @type {(a: Box, b: Box) => boolean} */
  const overlap = (a, b) =>
    a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
  let best = plot, leastCost = Infinity;
  for (let dy = -12 * LINE; dy <= 12 * LINE; dy += LINE / 2) {
    for (const dx of [14, 28, 42, -14, -28]) {
      const left = dx > 0 ? x + dx : x + dx - length, top = y + dy - LINE / 2;
      const box = {left, right: left + length, top, bottom: top + LINE};
      const isFree = box.left >= plot.left && box.right <= plot.right && box.top >= plot.top &&
        box.bottom <= plot.bottom && !taken.some((other) => overlap(box, other));
      const cost = Math.hypot(dx, dy) + (isFree ? 0 : 1000);
      if (cost < leastCost) [best, leastCost] = [box, cost];
    }
  }
  return best;
}

/**
 * Latency goes up on a logarithmic scale, and staleness to the right.
 * @param {Element} svg
 * @param {{name: string, ms: number, staleness: number, state: string, text: string}[]} points
 * @param {Measure} axis of staleness
 */
function drawScatter(svg, points, axis) {
  const height = innerWidth > 900 ? Math.max(300, Math.min(points.length, 12) * 54) : 340;
  const width = resetChart(svg, points.length === 0 ? 0 : height);
  if (points.length === 0) return;
  const left = 54, right = width - 22, top = 10, bottom = height - 40, inset = 12;
  const logs = points.map((point) => Math.log10(point.ms));
  const low = Math.floor(Math.min(...logs) - 0.05), high = Math.ceil(Math.max(...logs) + 0.05);
  /** @type {(value: number) => number} */
  const toY = (ms) => bottom - (Math.log10(ms) - low) / (high - low) * (bottom - top);
  const ticks = linearTicks(Math.max(...points.map((point) => point.staleness)) || 1, 5);
  /** @type {(value: number) => number} */
  const toX = (value) => left + inset + value / ticks.at(-1) * (right - left - inset);
  for (let power = low; power <= high; ++power) {
    for (const factor of high - low <= 2 && power < high ? [1, 2, 5] : [1]) {
      const ms = factor * 10 ** power, y = toY(ms);
      addShape(svg, "line", {x1: left, x2: right, y1: y, y2: y, class: "grid"});
      addShape(svg, "text", {x: left - 6, y: y + 4, "text-anchor": "end"}, formatTick(ms));
    }
  }
  for (const tick of ticks) {
    const x = toX(tick);
    addShape(svg, "line", {x1: x, x2: x, y1: top, y2: bottom, class: "grid"});
    addShape(svg, "text", {x, y: bottom + 16, "text-anchor": "middle"}, axis.format(tick));
  }
  addShape(svg, "text", {x: (left + right) / 2, y: height - 4, "text-anchor": "middle"},
           axis.title);
  const placed = points.map((point) => ({point, x: toX(point.staleness), y: toY(point.ms)}))
      .sort((a, b) => a.y - b.y);
  /** @type {(Box & {pointX?: number})[]} */
  const taken = placed.map(({x, y}) => ({left: x - 8, right: x + 8, top: y - 7, bottom: y + 7}));
  for (const {point, x, y} of placed) {
    const text = addShape(svg, "text", {class: "label"}, point.name);
    // The labels of a column of points keep the order of the points.
    const above = taken.filter((label) => Math.abs(label.pointX - x) < 4);
    const plot = {left, right: width, top: Math.max(0, ...above.map((label) => label.top)), bottom};
    const box = placeLabel({x, y}, text.getBoundingClientRect().width, plot, taken);
    taken.push({...box, pointX: x});
    text.setAttribute("x", `${box.left}`);
    text.setAttribute("y", `${box.bottom - 3}`);
    addShape(svg, "line", {x1: x, y1: y, x2: box.left > x ? box.left - 2 : box.right + 2,
                           y2: (box.top + box.bottom) / 2, class: "leader"});
  }
  for (const {point, x, y} of placed) {
    const dot = addShape(svg, "circle", {cx: x, cy: y, r: 5, class: `point ${point.state}`});
    addShape(dot, "title", {}, `${point.name}: ${point.text}`);
  }
}

/**
 * Stacks the served, stalled and failing clients.
 * @param {Element} svg
 * @param {Timeline} timeline
 * @param {(value: number) => number} toX
 * @param {number} bottom
 * @param {number} height
 */
function drawStrip(svg, timeline, toX, bottom, height) {
  /** @type {(value: number) => string} */
  const sliceX = (i) => toX(timeline.took * i / timeline.slices.length).toFixed(1);
  // The tallest layer comes first, and the others cover its lower part.
  for (const [style, layers] of Object.entries({failing: 3, stalled: 2, served: 1})) {
    const steps = timeline.slices.map((shares, i) => {
      const percent = Math.min(100, shares.slice(0, layers).reduce((sum, share) => sum + share));
      return `V${(bottom - percent / 100 * height).toFixed(1)}H${sliceX(i + 1)}`;
    });
    addShape(svg, "path", {d: `M${toX(0)} ${bottom}${steps.join("")}V${bottom}Z`, class: style,
                           "shape-rendering": "crispEdges"});
  }
}

/** One strip per level, on a common time axis. @param {Element} svg @param {Result[]} results */
function drawAvailability(svg, results) {
  const ROW = 54, STRIP = 28;
  const width = resetChart(svg, results.length === 0 ? 0 : results.length * ROW + 20);
  if (results.length === 0) return;
  const longest = Math.max(...results.map((result) => result.timeline.took)) || 1;
  /** @type {(value: number) => number} */
  const toX = (ms) => ms / longest * width;
  results.forEach((result, row) => {
    const {name, timeline} = result;
    const top = row * ROW + 22, bottom = top + STRIP;
    addShape(svg, "text", {x: 0, y: top - 8, class: "label"}, name);
    addShape(svg, "text", {x: width, y: top - 8, "text-anchor": "end"},
             `worst wait ${formatMeasure(WORST_WAIT, result)}`);
    addShape(svg, "rect", {x: 0, y: top, width, height: STRIP, class: "track"});
    drawStrip(svg, timeline, toX, bottom, STRIP);
    for (const fault of timeline.faults) {
      const from = toX(fault.from), to = Math.max(toX(fault.to), from + 2);
      const bar = addShape(svg, "rect",
                           {x: from, y: top - 4, width: to - from, height: 3, class: "fault"});
      addShape(bar, "title", {}, fault.text);
      for (const x of [from, to]) {
        addShape(svg, "line", {x1: x, x2: x, y1: top - 1, y2: bottom, class: "fault-edge"});
      }
    }
  });
  const y = results.length * ROW - 4;
  for (const tick of linearTicks(longest, width < 450 ? 5 : 8)) {
    const x = toX(tick);
    if (x > width - 18) continue;
    addShape(svg, "line", {x1: x, x2: x, y1: y, y2: y + 5, class: "leader"});
    addShape(svg, "text", {x, y: y + 18, "text-anchor": tick === 0 ? "start" : "middle"},
             tick === 0 ? "0" : formatTick(tick));
  }
}
