import { createOutbox, event, type Outbox, receiver, type Storage } from "../../../../mod.ts";

export const Placed = event<{ n: number }>("cli.placed");

/** A fan-out that fails for `acme` and succeeds for `bolt`, and a reminder that is scheduled. */
export default function outbox(storage: Storage): Outbox {
  const hooks = receiver(Placed, "hooks", (_, { target }) => {
    if (target === "acme") throw new Error("HTTP 500");
  }, { targets: () => ["acme", "bolt"], maxAttempts: 2 });
  const reminder = receiver(Placed, "reminder", () => {}, { due: { days: 1 } });
  const backoff = { base: { hours: 1 }, cap: { hours: 1 } };
  return createOutbox({ storage, receivers: [hooks, reminder], settings: { backoff } });
}
