import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { event, fire, receiver, runRelay } from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { warnOfUnservedLanes } from "../../../src/relay/unserved_lanes.ts";
import { testOutbox } from "../../../src/testing/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";

const Placed = event<null>("orders.placed");
const Paid = event<null>("orders.paid");
const receivers = [
  ...["default", "mail", "sms"].map((lane) => receiver(Placed, `to.${lane}`, () => {}, { lane })),
  receiver(Paid, "to.idle", () => {}, { lane: "idle" }),
];

/** The lanes that `run` warns of, while this application's other relay serves `mail` and a stranger's serves `sms`. */
async function unserved(run: (outbox: ReturnType<typeof testOutbox>) => Promise<unknown>): Promise<unknown[]> {
  const logs = await recordLogs();
  await using outbox = testOutbox({ client: createClient({ url: ":memory:" }), receivers });
  await outbox.transaction((tx) => fire(tx, Placed(null)));
  const { storage, clock } = coreOf(outbox, "test");
  for (const [app, lane] of [["app", "mail"], ["stranger", "sms"]]) {
    await storage.queries(heartbeatQueries).write(
      app!,
      JSON.stringify({ kind: "relay", app, lanes: [lane] }),
      60_000,
      clock.now(),
    );
  }
  await run(outbox);
  return logs.records.filter(({ level }) => level === "warning").map(({ properties }) => properties.lane);
}

it("a relay that has run for a while warns of every lane that no relay serves", async () => {
  const { signal } = new AbortController();
  assert.deepEqual(
    await unserved((outbox) => warnOfUnservedLanes(coreOf(outbox, "test"), "default", signal, signal, 0)),
    ["idle", "sms"],
  );
});

it("a relay that ends by itself warns only of lanes with due deliveries", async () => {
  assert.deepEqual(await unserved((outbox) => runRelay(outbox, { passes: 1 })), ["sms"]);
  assert.deepEqual(await unserved((outbox) => runRelay(outbox, { passes: 1, lane: null })), []);
});

it("a relay that is stopped at once gives others no time to appear, and does not warn", async () => {
  const stop = new AbortController();
  assert.deepEqual(
    await unserved((outbox) => runRelay(outbox, { signal: stop.signal, onReady: () => stop.abort() })),
    [],
  );
});
