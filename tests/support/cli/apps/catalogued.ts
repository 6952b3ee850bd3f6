import process from "node:process";
import { createOutbox, event, type Outbox, receiver, type Storage } from "../../../../mod.ts";
import { z } from "zod";

const order = z.object({ id: z.string(), total: z.string(), card: z.string().optional() });

const SCHEMAS: Record<string, z.ZodType> = {
  removed: order.omit({ total: true }),
  required: order.extend({ note: z.string() }),
  version: order.extend({ note: z.string() }),
};

/** `OWED_TEST_CHANGE` selects a change to the order event, or `untyped` for a second event without a schema. */
export default function outbox(storage: Storage): Outbox {
  const change = process.env.OWED_TEST_CHANGE;
  const Placed = event("orders.placed", {
    version: change === "version" ? 2 : 1,
    schema: SCHEMAS[change ?? ""] ?? order,
    private: ["card"],
    upgrade: (stored) => ({ note: "", ...stored as object }),
  });
  const events = change === "untyped" ? [event("orders.noted")] : [];
  return createOutbox({ storage, receivers: [receiver(Placed, "stock", () => {})], events, app: "cli" });
}
