// Counts to 1000 with KV.ONCE, also if a node fails (docs/developing/connect.md).
import { setTimeout } from "node:timers/promises";
import { createClient } from "redis";

const ports = [7001, 7002, 7003];
const connect = (port) =>
  createClient({ socket: { port, reconnectStrategy: false, socketTimeout: 10000 } })
    .on("error", () => {})
    .connect();
let node;

async function ask(...command) {
  for (let turn = 0; ; turn++) {
    try {
      node ??= await connect(ports[turn % 3]);
      return await node.sendCommand(command.map(String));
    } catch (error) {
      if (turn === 30) throw error;
    }
    if (node?.isOpen) node.destroy();
    node = undefined;
    await setTimeout(100);
  }
}

const client = await ask("KV.ONCE", "OPEN");
let count;
for (let number = 1; number <= 1000; number++) {
  count = await ask("KV.ONCE", client, number, "INCR", "visits");
}
console.log(count);
node.destroy();
