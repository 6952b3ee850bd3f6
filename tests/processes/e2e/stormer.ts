/**
 * Runs a relay, and fires a range of events for each line `FROM TO` of its input. Started by storming.slow.test.ts.
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { fire } from "../../../mod.ts";
import { applicationStorage } from "../../support/application_storage.ts";
import { startRelay } from "../../support/relay.ts";
import { takeTime } from "../../support/wait_for.ts";
import { outbox as bind, Work } from "./app.ts";

const storage = await applicationStorage();
const outbox = bind(storage);
const relay = await startRelay(outbox);
console.log("ready");

async function fireRange(from: number, to: number): Promise<void> {
  for (let n = from; n < to; n++) await outbox.transaction((tx) => fire(tx, Work({ n })));
  console.log(`fired from ${from}.`);
}

async function runTimers(from: number): Promise<void> {
  for (let count = 0; count < 30; count++) await takeTime(5);
  console.log(`timers ran from ${from}.`);
}

for await (const line of createInterface({ input: process.stdin })) {
  const [from, to] = line.split(" ").map(Number) as [number, number];
  await Promise.all([fireRange(from, to), runTimers(from)]);
}
await relay.stop();
await outbox.close();
