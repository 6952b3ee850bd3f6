import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { rehearse } from "./rehearsal/rehearse.ts";

// `deno task proof --only=rehearsal` plays every incident, with a random seed.
const SEED = 1;

/** Plays an incident that must break no rule, and returns whose waits the log and `check` had to explain. */
async function play(incident: string): Promise<string[]> {
  const waiting: string[] = [];
  const { violations } = await rehearse("libSQL", {
    seed: SEED,
    incidents: [incident],
    isBrief: true,
    onIncident: (_name, { longWaits }) => waiting.push(...longWaits),
  });
  assert.deepEqual(violations, []);
  return waiting.toSorted();
}

describe("a shop on a libSQL file", () => {
  it("loses no work to two killed deploys", async () => {
    assert.deepEqual(await play("two killed deploys"), []);
  });

  it("explains every wait after a rollback", async () => {
    assert.deepEqual(await play("rollback"), ["billing", "books", "crm", "encode", "hooks", "mail", "report", "sync"]);
  });

  it("reports and repairs what a new receiver missed", async () => {
    assert.deepEqual(await play("deploy that adds a receiver"), ["points"]);
  });

  it("stays live while another process locks the file", async () => {
    assert.notDeepEqual(await play("locked history"), []);
  });

  it("waits out a partner's outage", async () => {
    assert.deepEqual(await play("partner outage"), ["crm"]);
  });

  it("counts the attempts whose error only quotes a stale statement", async () => {
    assert.deepEqual(await play("partner that quotes a stale statement"), ["billing", "books", "encode", "mail"]);
  });

  it("passes its probes while it restarts a consumer whose broker is down", async () => {
    assert.deepEqual(await play("consumer that restarts until its broker is up"), ["publish"]);
  });
});
