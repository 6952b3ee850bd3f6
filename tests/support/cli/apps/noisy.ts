// Prints to stdout as it loads, and when its function is called.
import process from "node:process";
import { createOutbox, type Outbox, type Storage } from "../../../../mod.ts";

console.log("printed by log");
console.info("printed by info");
console.table([{ printed: "by table" }]);
process.stdout.write("printed by write\n");

export default function noisy(storage: Storage): Outbox {
  console.log("printed by the function");
  return createOutbox({ storage, receivers: [] });
}
