// A site with express-session and rate-limiter-flexible, whose sessions and windows last TTL
// seconds. usage: session_site.js URL TTL. It answers each line "ACTION NAME" with a line of JSON.
import { once } from "node:events";
import { createInterface } from "node:readline";
import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import Redis from "ioredis";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { createClient } from "redis";

const url = process.argv[2];
const ttl = Number(process.argv[3]);
const client = await createClient({ url }).connect();
const ioredis = new Redis(url);
const limiter = new RateLimiterRedis({ storeClient: ioredis, points: 100, duration: ttl });

const app = express();
app.use(session({ store: new RedisStore({ client }), secret: "test", resave: false,
                  saveUninitialized: false, cookie: { maxAge: ttl * 1000 } }));
app.get("/login", (request, response) => {
  request.session.saves = 0;
  response.json(true);
});
// express-session renews the session with every request.
app.get(["/exists", "/renew"], (request, response) => response.json("saves" in request.session));
app.get("/save", (request, response) => {
  const exists = "saves" in request.session;
  if (exists) request.session.saves += 1;
  response.json(exists);
});
app.get("/logout", (request, response) => {
  const exists = "saves" in request.session;
  request.session.destroy(() => response.json(exists));
});

const server = app.listen(0, "127.0.0.1");
await once(server, "listening");

async function perform(action, name) {
  if (action === "count") return (await limiter.consume(name)).consumedPoints;
  const response = await fetch(`http://127.0.0.1:${server.address().port}/${action}`,
                               { headers: action === "login" ? {} : { cookie: name } });
  const result = await response.json();
  return action === "login" ? response.headers.get("set-cookie").split(";")[0] : result;
}

for await (const line of createInterface({ input: process.stdin })) {
  const [action, name] = line.split(" ");
  console.log(JSON.stringify(await perform(action, name)));
}
server.closeAllConnections();
server.close();
ioredis.disconnect();
await client.quit();
