// An application with its own SIGTERM handlers. Its receiver runs until standard input ends.
import { once } from "node:events";
import process from "node:process";
import { createOutbox, event, fire, receiver, type Storage } from "../../../../mod.ts";
import { takeTime } from "../../wait_for.ts";

const Paid = event<null>("orders.paid");

process.once("SIGTERM", (signal) => {
  console.log(`flushing at ${signal}`);
  takeTime(10).then(() => {
    console.log("flushed");
    if (process.env.HANDLER_EXITS) process.exit(7);
  });
});

const mail = receiver(Paid, "mail", async () => {
  process.on("SIGTERM", () => console.log("late handler"));
  // Libraries that run a child process add a handler until it ends.
  const removed = () => console.log("removed handler");
  for (const remove of ["off", "removeListener"] as const) {
    process.on("SIGTERM", removed);
    await Promise.resolve();
    process[remove]("SIGTERM", removed);
  }
  console.log("started");
  await once(process.stdin.resume(), "end");
  console.log("finished");
});

export default async function outbox(storage: Storage) {
  const outbox = createOutbox({ storage, receivers: [mail] });
  await outbox.transaction((tx) => fire(tx, Paid(null)));
  return outbox;
}
