// A time axis on which long idle periods are shortened.

class TimeScale {
  /**
   * @param {number[][]} activity the start and end of everything that happens. Without any, the
   *   scale is linear
   */
  constructor(activity) {
    const MAX_GAPS = 24, GAP_SHARE = 0.12;  // of the busy time
    const sorted = [...activity].sort((a, b) => a[0] - b[0]);
    const idle = [];
    let reached = sorted[0]?.[0] ?? 0, busyTime = 0;
    for (const [start, end] of sorted) {
      if (start > reached) idle.push({start: reached, end: start});
      busyTime += Math.max(0, end - Math.max(start, reached));
      reached = Math.max(reached, end);
    }
    const lengths = idle.map(({start, end}) => end - start).sort((a, b) => b - a);
    /** The length of a gap on the axis. */
    this.gapLength = Math.max(busyTime * GAP_SHARE, lengths[MAX_GAPS] ?? 0, 1000);
    /** The periods that are shortened, in order. */
    this.gaps = idle.filter(({start, end}) => end - start > 3 * this.gapLength);
  }

  /** @param {number} instant */
  position(instant) {
    let removed = 0;
    for (const {start, end} of this.gaps) {
      if (instant <= start) break;
      removed += (Math.min(instant, end) - start) * (1 - this.gapLength / (end - start));
    }
    return instant - removed;
  }

  /**
   * The inverse of position().
   * @param {number} position
   */
  instant(position) {
    let instant = position;
    for (const {start, end} of this.gaps) {
      if (instant <= start) break;
      const share = (instant - start) / this.gapLength;
      if (share < 1) return start + share * (end - start);
      instant += end - start - this.gapLength;
    }
    return instant;
  }
}
