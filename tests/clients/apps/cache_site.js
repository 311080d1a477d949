// A cache and sessions with ioredis's default settings. usage: cache_site.js URL.
// It prints "count N" for each request, and exits at the first error or wrong value.
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import Redis from "ioredis";

const PAGES = Array.from({ length: 12 }, (_, number) => `node:page${number}`);
const USERS = 50;
const HOUR = 3600;

const client = new Redis(process.argv[2]);
// ioredis would reconnect and repeat its commands without an error.
client.on("close", () => assert.fail("the connection was closed"));

async function execute(pipeline) {
  return (await pipeline.exec()).map(([error, reply]) => {
    assert.ifError(error);
    return reply;
  });
}

for (let number = 0; ; number++) {
  const session = `node:session${number % USERS}`;
  const renewal = client.multi().hincrby(session, "visits", 1).expire(session, HOUR);
  const [visits] = await execute(renewal);
  assert.equal(visits, Math.floor(number / USERS) + 1);

  assert.deepEqual(await client.mget(PAGES), PAGES.map(() => (number ? `${number - 1}` : null)));
  await execute(client.pipeline(PAGES.map((page) => ["set", page, number, "EX", HOUR])));
  console.log("count", `${number}`);
  await delay(50);
}
