// A local copy of the strings with a prefix, for ioredis (docs/developing/coordination.md).

/**
 * @param {import("ioredis").Redis} client
 * @param {string} feed
 * @param {string} prefix
 * @returns {Promise<[string, Map<string, string>]>}
 */
async function load(client, feed, prefix) {
  // The position comes first, so the feed can repeat a change, but misses none.
  const [[position, newest] = []] = await client.xrevrange(feed, "+", "-", "COUNT", 1);
  // A dropped feed leaves its stream.
  if (newest?.[0] !== "event" || newest[1] === "end") throw new Error(`no such feed: ${feed}`);
  const copy = new Map();
  for (let after = []; ; ) {
    const [cursor, keys] = await client.call("KV.RANGE", "PREFIX", prefix, ...after);
    const values = keys.length > 0 ? await client.mget(keys) : [];
    values.forEach((value, i) => value !== null && copy.set(keys[i], value));
    if (cursor === null) return [position, copy];
    after = ["AFTER", cursor];
  }
}

/**
 * Yields the copy after each change, until the feed is dropped.
 * @param {import("ioredis").Redis} client A connection of its own, which this function blocks.
 * @param {string} feed
 * @param {string} prefix
 */
export async function* mirror(client, feed, prefix) {
  let [position, copy] = await load(client, feed, prefix);
  yield copy;
  for (;;) {
    let reply;
    try {
      reply = await client.xread("COUNT", 100, "BLOCK", 0, "STREAMS", feed, position);
    } catch (error) {
      if (!error.message.startsWith("GAP")) throw error;
      [position, copy] = await load(client, feed, prefix);
      yield copy;
      continue;
    }
    // The fields are event, key, version and, in some entries, value.
    for (const [id, [, event, , key, , , , included]] of reply?.[0][1] ?? []) {
      position = id;
      if (event === "end") return;
      if (!key.startsWith(prefix)) continue;
      const value = event === "put" ? (included ?? (await client.mget(key))[0]) : null;
      if (value === null) copy.delete(key);
      else copy.set(key, value);
      yield copy;
    }
  }
}
