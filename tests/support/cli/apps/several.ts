// Two outboxes are on the files at EU_URL and US_URL, and one is in memory.
import process from "node:process";
import { createClient } from "@libsql/client";
import { createOutbox, event, receiver } from "../../../../mod.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";

export const Placed = event<{ id: number }>("order.placed");
const receivers = [receiver(Placed, "mail", () => {})];

export const make = (name: string, url = ":memory:") =>
  createOutbox({ name, storage: libsqlStorage(() => queuedClient(createClient({ url }))), receivers });

export const outboxes = {
  eu: make("eu", process.env.EU_URL),
  "us-east": make("us-east", process.env.US_URL),
  default: make("default"),
};

export default { fetch: () => new Response("a web application") };
