import assert from "node:assert/strict";
import type { Cases } from "./given.ts";
import { anEvent, range } from "./samples.ts";
import { lookupQueries } from "../../../src/operations/inspect/lookup_queries.ts";

export const causedByCases: Cases = {
  "returns child events in firing order": async (given) => {
    const cause = await given.fire({ name: "cause" });
    for (const n of range(3)) await given.fire({ name: `effect-${n}`, causationId: cause.id, at: given.later(n) });
    await given.fire({ name: "bystander", correlationId: cause.id });
    const caused = await given.storage.queries(lookupQueries).causedBy(cause.id, 10);
    assert.deepEqual(caused.map(({ name }) => name), ["effect-0", "effect-1", "effect-2"]);
    assert.equal(caused[0]!.causationId, cause.id);
  },

  "respects the limit": async (given) => {
    const cause = await given.fire();
    for (const n of range(3)) await given.fire({ name: `effect-${n}`, causationId: cause.id, at: given.later(n) });
    const caused = await given.storage.queries(lookupQueries).causedBy(cause.id, 2);
    assert.deepEqual(caused.map(({ name }) => name), ["effect-0", "effect-1"]);
  },

  "returns nothing for a childless or missing event": async (given) => {
    const event = await given.fire();
    assert.deepEqual(await given.storage.queries(lookupQueries).causedBy(event.id, 10), []);
    assert.deepEqual(await given.storage.queries(lookupQueries).causedBy(anEvent().id, 10), []);
  },
};
