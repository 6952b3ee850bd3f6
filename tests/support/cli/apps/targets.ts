import { createOutbox, event, type Outbox, PermanentFailure, receiver, type Storage } from "../../../../mod.ts";

export const Changed = event<{ key: string }>("cli.changed", { key: ({ key }) => key });

/** A fan-out in which acme fails, globex is gone and initech succeeds. */
export default function outbox(storage: Storage): Outbox {
  const hooks = receiver(Changed, "hooks", (_, { target }) => {
    if (target === "acme") throw new Error("request timed out");
    if (target === "globex") throw new PermanentFailure("endpoint is gone");
  }, { targets: () => ["acme", "globex", "initech"], backoff: { base: { hours: 1 }, cap: { hours: 1 } } });
  return createOutbox({ storage, receivers: [hooks] });
}
