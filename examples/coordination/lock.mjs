// A fair lock with fencing tokens, for ioredis (docs/developing/coordination.md).
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";

const SCRIPT = readFileSync(new URL("lock.lua", import.meta.url), "utf8");
const SAFE_SHARE = 0.9; // of the TTL, because clocks run at different rates

export class Lock {
  owner = "";
  token = 0;
  deadline = 0;

  /**
   * @param {import("ioredis").Redis} client A connection of its own, which acquire() blocks.
   * @param {string} name
   * @param {number} ttlMs
   * @param {string} contender
   */
  constructor(client, name, ttlMs, contender = "") {
    this.client = client;
    this.key = `lock:{${name}}`;
    this.ttlMs = ttlMs;
    this.contender = contender;
  }

  /** Waits for the lock, and returns its fencing token. */
  async acquire() {
    // A new owner each time, so that a delayed release cannot end a later hold.
    this.owner = `${this.contender}/${randomUUID()}`;
    this.token = 0;
    while (!this.token) {
      const [token, waitMs] = await this.#run("acquire");
      this.token = token || (await this.#wait(waitMs + 1));
    }
    return this.token;
  }

  /** Restarts the TTL. Returns false if the lock was lost. */
  async renew() {
    await this.#run("renew");
    return this.token !== 0;
  }

  async release() {
    this.token = 0;
    await this.#run("release");
  }

  /** By this process's clock, without a request. */
  isHeld() {
    return this.token !== 0 && performance.now() < this.deadline;
  }

  /**
   * @param {number} ms
   * @returns {Promise<number>} The token, or 0 after that time.
   */
  async #wait(ms) {
    const stream = `${this.key}:${this.owner}`;
    const reply = await this.client.xread("BLOCK", ms, "STREAMS", stream, "0-1");
    return reply ? Number(reply[0][1][0][1][1]) : 0;
  }

  /**
   * @param {string} action
   * @returns {Promise<[number, number]>}
   */
  async #run(action) {
    const sent = performance.now();
    const keys = [this.key, `${this.key}:queue`];
    const reply = await this.client.eval(SCRIPT, 2, ...keys, action, this.owner, this.ttlMs);
    // Before the new deadline, which isHeld() must not see for a lost lock.
    if (reply[0] !== this.token) this.token = 0;
    this.deadline = sent + SAFE_SHARE * this.ttlMs;
    return reply;
  }
}
