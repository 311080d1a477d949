// One visit to a site with express-session and two rate limiters.
// usage: web_app.js URL. It prints how many visits each limiter has counted.
import assert from "node:assert/strict";
import { once } from "node:events";
import { RedisStore as SessionStore } from "connect-redis";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import Redis from "ioredis";
import { RedisStore as LimitStore } from "rate-limit-redis";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { createClient } from "redis";

const url = process.argv[2];
const client = await createClient({ url }).connect();
const ioredis = new Redis(url);
const flexible = new RateLimiterRedis({ storeClient: ioredis, points: 100, duration: 3600 });

const app = express();
app.use(session({ store: new SessionStore({ client }), secret: "test", resave: false,
                  saveUninitialized: false }));
app.get("/login", rateLimit({
  windowMs: 3600_000, limit: 100,
  store: new LimitStore({ sendCommand: (...args) => client.sendCommand(args) }),
}), async (request, response) => {
  request.session.user = "alice";
  response.json({ express: request.rateLimit.used,
                  flexible: (await flexible.consume("visitor")).consumedPoints });
});
app.get("/user", (request, response) => response.send(request.session.user));

const server = app.listen(0, "127.0.0.1");
await once(server, "listening");
const site = `http://127.0.0.1:${server.address().port}`;
const login = await fetch(`${site}/login`);
const counts = await login.text();
const cookie = login.headers.get("set-cookie").split(";")[0];
assert.equal(await (await fetch(`${site}/user`, { headers: { cookie } })).text(), "alice");
console.log(counts);
server.closeAllConnections();
server.close();
ioredis.disconnect();
await client.quit();
