import { type Mutant, mutantsOf } from "./mutant.ts";

const SUITE = "tests/core/outbox/libsql_file.test.ts";

/** What keeps the events of plain producers in order, and from being lost. */
export const routingMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/routing_batch.ts", SUITE, [
    ["an event is routed only with its predecessor", "!ended.has(predecessorId)", "false", "holds up only its own key"],
    [
      "routing applies the cancellations that came before it",
      "if (requests.length === 0) return;",
      "return;",
      "before it is routed stops",
    ],
  ]),
  ...mutantsOf("src/delivery/fetcher/routing_claims.ts", SUITE, [
    [
      "routing waits for a key's earlier events that cannot be claimed",
      "...await readDead(), ...owed]",
      "...await readDead(), ...owed.filter((one) => one.isClaimable)]",
      "holds up only its own key",
    ],
    ["a relay routes only the events that it declares", "registry.events.has(name) &&", "", "left untouched"],
    ["a relay leaves an event to the worker that has its receiver", "!listed.has(name)", "true", "has listed one"],
  ]),
  ...mutantsOf("src/operations/cancel/cancel.ts", SUITE, [
    [
      "a cancellation looks again after it has met an unrouted event",
      "if (!dryRun) done = await cancelExisting(core, filter, ownIds, options, within, done);",
      "",
      "routed during",
    ],
    ["an inline receiver spares later events", "caller.routingId !== undefined", "false", "fired after its own"],
  ]),
  ...mutantsOf("src/operations/prune/prune_policy.ts", SUITE, [
    [
      "a prune keeps an unrouted event that a relay has declared",
      "awaitedEvents: awaitedEvents(core.registry, declarations, profiles)",
      "awaitedEvents: []",
      "expires with its retention",
    ],
  ]),
];
