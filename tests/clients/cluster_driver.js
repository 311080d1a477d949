// node cluster_driver.js LIBRARY: runs cluster clients for redis_cluster_restart_test.py.
// Each input line is [client id, operation, arguments...]. Each output line has `value` or `error`,
// and `disconnected`, which is the last connection error that the library has reported.
import { createInterface } from "node:readline";

const host = "127.0.0.1";
const OFFLINE_WAIT_MS = 1000;

async function ioredis({ ports, channel, shardChannels }, onMessage, onError) {
  const { Cluster } = await import("ioredis");
  // SSUBSCRIBE needs this option.
  const client = new Cluster(ports.map((port) => ({ host, port })), { shardedSubscribers: true });
  client.on("error", onError).on("node error", onError);
  client.on("-node", () => onError("a node's connection has ended"));
  client.on("message", (_, text) => onMessage(text)).on("smessage", (_, text) => onMessage(text));
  await client.subscribe(channel);
  for (const name of shardChannels) await client.ssubscribe(name);
  const atMasters = (run) => Promise.all(client.nodes("master").map(run));
  return {
    scan: async () => (await atMasters((node) => node.scanStream().toArray())).flat(2),
    flush: () => atMasters((node) => node.flushall()),
    get: (key) => client.get(key),
    close: () => client.disconnect(),
  };
}

async function nodeRedis({ ports, channel, shardChannels }, onMessage, onError) {
  const { createCluster } = await import("redis");
  const rootNodes = ports.map((port) => ({ url: `redis://${host}:${port}` }));
  const client = createCluster({ rootNodes }).on("error", onError).on("node-error", onError);
  await client.connect();
  await client.subscribe(channel, onMessage);
  for (const name of shardChannels) await client.sSubscribe(name, onMessage);
  return {
    async scan() {
      const keys = [];
      for await (const page of client.scanIterator()) keys.push(...page);
      return keys;
    },
    flush: () => client.flushAll(),
    get: (key) => client.get(key),
    close: () => client.destroy(),
  };
}

async function valkeyGlide({ ports, channel, shardChannels }, onMessage) {
  const { ClusterScanCursor, GlideClusterClient, GlideClusterClientConfiguration, Logger } =
    await import("@valkey/valkey-glide");
  Logger.init("off"); // it would write to standard output
  const { Exact, Sharded } = GlideClusterClientConfiguration.PubSubChannelModes;
  const client = await GlideClusterClient.createClient({
    addresses: ports.map((port) => ({ host, port })),
    pubsubSubscriptions: {
      channelsAndPatterns: { [Exact]: new Set([channel]), [Sharded]: new Set(shardChannels) },
      callback: ({ message }) => onMessage(`${message}`),
    },
  });
  return {
    async scan() {
      const keys = [];
      for (let cursor = new ClusterScanCursor(), page; !cursor.isFinished(); keys.push(...page)) {
        [cursor, page] = await client.scan(cursor);
      }
      return keys;
    },
    flush: () => client.flushall(),
    get: (key) => client.get(key),
    close: () => client.close(),
  };
}

function newClient(library) {
  const received = [];
  const client = {
    disconnected: null,
    messages: () => received,
    async connect(settings) {
      const onError = (error) => (client.disconnected = `${error}`);
      Object.assign(client, await library(settings, (text) => received.push(text), onError));
      client.disconnected = null;
    },
  };
  return client;
}

// Some libraries report a broken connection, and then queue its commands until the node returns.
async function perform(client, operation, args) {
  let timer;
  const offline = new Promise((_, reject) => {
    timer = setInterval(() => client.disconnected && reject(client.disconnected), OFFLINE_WAIT_MS);
  });
  try {
    return { value: await Promise.race([client[operation](...args), offline]) };
  } catch (error) {
    return { error: `${error}` };
  } finally {
    clearInterval(timer);
  }
}

const library = { ioredis, "node-redis": nodeRedis, "valkey-glide": valkeyGlide }[process.argv[2]];
const clients = {};
for await (const line of createInterface({ input: process.stdin })) {
  const [id, operation, ...args] = JSON.parse(line);
  const client = (clients[id] ??= newClient(library));
  const outcome = await perform(client, operation, args);
  console.log(JSON.stringify({ ...outcome, disconnected: client.disconnected }));
}
process.exit();
