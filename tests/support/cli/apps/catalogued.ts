import process from "node:process";
import { createOutbox, event, type Outbox, receiver, type Storage } from "../../../../mod.ts";
import { z } from "zod";

const order = z.object({ id: z.string(), total: z.string(), card: z.string().optional() });

/** `OWED_TEST_CHANGE` selects the order event: unchanged, with a field removed, or with a new version. */
export default function outbox(storage: Storage): Outbox {
  const change = process.env.OWED_TEST_CHANGE;
  const Placed = event("orders.placed", {
    version: change === "version" ? 2 : 1,
    schema: change === "removed" ? order.omit({ total: true }) : change ? order.extend({ note: z.string() }) : order,
    private: ["card"],
  });
  return createOutbox({ storage, receivers: [receiver(Placed, "stock", () => {})], app: "cli" });
}
