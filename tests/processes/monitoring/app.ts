// One order gives every metric a series.
import process from "node:process";
import postgres from "postgres";
import {
  consumer,
  createOutbox,
  event,
  handle,
  type Outbox,
  PermanentFailure,
  receiveMessage,
  receiver,
} from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { message } from "../../suite/consuming/samples.ts";

export const Placed = event<number>("order.placed", { key: (id) => `order-${id}` });

const reject = (): Promise<void> => Promise.reject(new PermanentFailure("No address"));

export function open(name: string, url: string): Outbox {
  const outbox: Outbox = createOutbox({
    name,
    storage: postgresStorage(url, { driver: postgres, schema: name }),
    receivers: [
      receiver(Placed, "forward", async () => void await receiveMessage(billing, message()), { ordered: true }),
      receiver(Placed, "mail", reject),
      receiver(Placed, "print", () => {}, { lane: "slow" }),
    ],
  });
  const billing = consumer("billing", { outbox, handlers: { "order.placed": handle(Placed, reject) } });
  return outbox;
}

const url = process.env.MONITORED_URL;

export const outboxes = url && { eu: open("eu", url), us: open("us", url) };
