// Fires an event for each line of standard input. Its receiver always fails, which the relay logs.
import process from "node:process";
import { createInterface } from "node:readline";
import { createOutbox, event, fire, receiver, type Storage } from "../../../../mod.ts";

const Paid = event<string>("orders.paid");

const mail = receiver(Paid, "mail", (line, ctx) => {
  ctx.log.error("cannot send {line}", { line });
  console.log(`attempted ${line}`);
  throw new Error("Mailbox full");
}, { maxAttempts: 1 });

export default function outbox(storage: Storage) {
  const outbox = createOutbox({ storage, receivers: [mail] });
  createInterface({ input: process.stdin }).on("line", (line) => outbox.transaction((tx) => fire(tx, Paid(line))));
  return outbox;
}
