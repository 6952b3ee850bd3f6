import { event } from "@owed/outbox";
import { z } from "zod";

// The schema lets events.test.ts notice a change that would break the events that are already stored.
export const OrderPlaced = event("orders.placed", {
  schema: z.object({ id: z.int(), email: z.string(), cents: z.int() }),
});
