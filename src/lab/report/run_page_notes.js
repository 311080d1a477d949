// What a run's page says in words: the invariant, and the operations whose bars have no room for a
// label.

/** @param {{rule: string, state: string, text: string, examples: string[]}} invariant */
function showInvariant({rule, state, text, examples}) {
  $("invariant").hidden = false;
  $("invariant").classList.add(state);
  say($("invariant-rule"), `Invariant: ${rule}`);
  say($("invariant-result"), `${state[0].toUpperCase()}${state.slice(1)}: ${text}`);
  for (const example of examples) add($("invariant-examples"), "li", example);
}

/** @typedef {{left: number, right: number, text: string}} LaneItem in pixels */

/**
 * Places texts in the gaps of a lane. Bars that touch share one text, and a text without room is
 * left out.
 * @param {LaneItem[]} bars from left to right; those that need no text have an empty one
 * @param {number} left of the lane
 * @param {number} right
 * @param {number} charWidth
 * @returns {LaneItem[]}
 */
function placeSideLabels(bars, left, right, charWidth) {
  const GAP = 5;
  /** @type {LaneItem[]} */
  const groups = [];
  for (const bar of bars) {
    const last = groups.at(-1);
    if (last && bar.left - last.right < GAP) {
      last.right = Math.max(last.right, bar.right);
      last.text = [last.text, bar.text].filter(Boolean).join(", ");
    } else {
      groups.push({...bar});
    }
  }
  /** @type {LaneItem[]} */
  const labels = [];
  let freeFrom = left;
  groups.forEach((group, i) => {
    const room = group.text.length * charWidth + GAP;
    const fitsRight = group.right + room + GAP <= (groups[i + 1]?.left ?? right);
    const start = fitsRight ? group.right + GAP : group.left - room;
    if (group.text && start >= freeFrom + GAP) {
      labels.push({left: start, right: start + room, text: group.text});
    }
    freeFrom = Math.max(group.right, labels.at(-1)?.right ?? left);
  });
  return labels;
}
