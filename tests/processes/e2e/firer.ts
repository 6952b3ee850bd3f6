/**
 * Fires events `from` to `to`, one per transaction. Every fifth transaction rolls back without using a number. It has
 * no timers or listeners, so it exits unaided. Started by fleet.slow.test.ts.
 */
import { argv } from "node:process";
import { fire } from "../../../mod.ts";
import { applicationStorage } from "../../support/application_storage.ts";
import { outbox as bind, Work } from "./app.ts";

const [from, to] = [Number(argv[2]), Number(argv[3])];
const storage = await applicationStorage();
const outbox = bind(storage);
for (let n = from; n < to; n++) {
  await outbox.transaction((tx) => fire(tx, Work({ n })));
  if (n % 5 !== 0) continue;
  await outbox.transaction(async (tx) => {
    await fire(tx, Work({ n: -1 - n }));
    throw new Error("rolled back");
  }).catch(() => {});
}
console.log(`fired ${to - from}`);
await outbox.close();
