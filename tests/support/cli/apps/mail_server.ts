// An application that delivers and consumes in its own process. With OWN_SINK, it configures LogTape itself.
import process from "node:process";
import { configure, getJsonLinesFormatter } from "@logtape/logtape";
import { deliverPending, fire, receiveMessage } from "../../../../mod.ts";
import { mailConsumer, outboxes, Placed } from "./mail.ts";

if (process.env.OWN_SINK) {
  const format = getJsonLinesFormatter();
  await configure({
    sinks: { own: (record) => console.error(format(record).trimEnd()) },
    loggers: [{ category: "owed", sinks: ["own"], lowestLevel: "warning" }, { category: "logtape", sinks: [] }],
  });
}
const payload = { email: "ann@example.com" };
await using outbox = outboxes.eu;
await outbox.storage.migrate();
await outbox.transaction((tx) => fire(tx, Placed(payload)));
await deliverPending(outbox);
const id = "-it's $HOME";
const body = new TextEncoder().encode(JSON.stringify({ event_id: id, version: 1, payload }));
await receiveMessage(mailConsumer(outbox), { id, topic: "orders", key: null, headers: {}, body });
