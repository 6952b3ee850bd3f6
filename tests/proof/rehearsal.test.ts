import assert from "node:assert/strict";
import { it } from "node:test";
import { incidentsOn, rehearse } from "./rehearsal/rehearse.ts";

// `deno task proof --only=rehearsal` plays every incident, with a random seed.
const SEED = 1;
const CHOSEN = ["two killed deploys", "rollback", "partner outage"];

it("a shop on a libSQL file loses no work to deploys and an outage, and names its waits", async () => {
  const incidents = incidentsOn("libSQL", SEED).filter((name) => CHOSEN.includes(name));
  const { violations, figures } = await rehearse("libSQL", { seed: SEED, incidents, isBrief: true });
  assert.deepEqual(violations, []);
  assert.equal(figures.incidents, CHOSEN.length);
  assert.ok(figures["long waits"]! >= 2, "The rollback and the outage must each make work wait");
});
