// One socket.io server per node (the ports are arguments), with the plain and sharded adapters.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { createClient } from "redis";
import { Server } from "socket.io";
import { io } from "socket.io-client";

async function startSite(port, makeAdapter) {
  const publisher = await createClient({ socket: { host: "127.0.0.1", port } }).connect();
  const subscriber = await publisher.duplicate().connect();
  const http = createServer().listen(0, "127.0.0.1");
  await once(http, "listening");
  const server = new Server(http, { adapter: makeAdapter(publisher, subscriber) });
  server.on("connection", (socket) => socket.join("room"));
  const browser = io(`http://127.0.0.1:${http.address().port}`, { transports: ["websocket"] });
  browser.on("question", (answer) => answer(port));
  await once(browser, "connect");
  await subscriber.ping(); // its subscriptions are in place
  return { server, browser };
}

const ports = process.argv.slice(2).map(Number);
const messages = Array.from({ length: 200 }, (_, number) =>
  `${number}`.padEnd(number % 10 ? 0 : 20_000),
);
for (const makeAdapter of [createAdapter, createShardedAdapter]) {
  const sites = await Promise.all(ports.map((port) => startSite(port, makeAdapter)));
  const inboxes = sites.map(
    ({ browser }) =>
      new Promise((resolve) => {
        const inbox = [];
        browser.on("news", (message) => inbox.push(message) === messages.length && resolve(inbox));
      }),
  );
  for (const message of messages) sites[0].server.to("room").emit("news", message);
  for (const inbox of inboxes) assert.deepEqual(await inbox, messages);
  // These count the servers with PUBSUB NUMSUB or SHARDNUMSUB.
  assert.equal((await sites[1].server.fetchSockets()).length, ports.length);
  assert.deepEqual((await sites[2].server.timeout(60_000).emitWithAck("question")).sort(), ports);
}
process.exit(0);
