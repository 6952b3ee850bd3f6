/** A real relay whose broker makes it wait until an operator has acted. */
import assert from "node:assert/strict";
import { createClient } from "@libsql/client";
import { type Broker, checkOutbox, createOutbox, event, fire, publish } from "../../mod.ts";
import { libsqlStorage } from "../../src/storage/sqlite/mod.ts";
import { recordLogs } from "../suite/outbox/logs.ts";
import { startRelay } from "../support/relay.ts";
import { waitFor } from "../support/wait_for.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

/** What an operator is shown while the delivery waits, and how to end the wait. */
export interface ExpectedWait {
  readonly stored: RegExp;
  readonly logged: RegExp;
  /** The cause in `check`, if the setup is refused. Its hint must match `stored`. */
  readonly checked?: RegExp;
  repair(): Promise<unknown>;
}

/** Fires an event. Its delivery must wait without using its only attempt, and succeed after the repair. */
export async function assertWaitsForRepair(broker: Broker, expected: ExpectedWait): Promise<void> {
  const logs = await recordLogs();
  const Placed = event<null>("order.placed");
  await using outbox = createOutbox({
    storage: libsqlStorage(createClient({ url: ":memory:" })),
    receivers: [publish(broker, Placed, { maxAttempts: 1 })],
    settings: { backoff: { base: { milliseconds: 50 }, cap: { milliseconds: 200 } } },
  });
  await outbox.transaction((tx) => fire(tx, Placed(null)));
  await using _relay = await startRelay(outbox);
  const delivery = async () => (await backendOf(outbox.storage).findDeliveries({}))[0]!;
  const error = await waitFor(async () => (await delivery()).lastError, { what: "the stored error" });
  assert.match(error, expected.stored);
  assert.doesNotMatch(error, /can be reached/);
  await waitFor(() => expected.logged.test(logs.problems().join("\n")), { what: `the log to have ${expected.logged}` });
  if (expected.checked) {
    const finding = async () => (await checkOutbox(outbox)).find(({ id }) => id === "W008");
    const { level, what, hint } = await waitFor(finding, { what: "the finding", everyMs: 100 });
    assert.equal(level, "warning");
    assert.match(what, expected.checked);
    assert.match(hint, expected.stored);
  }
  assert.equal((await delivery()).attempts, 0);
  assert.deepEqual(logs.lines("info", "publishing"), []);

  await expected.repair();
  await waitFor(async () => (await delivery()).status === "succeeded", { what: "the delivery" });
  assert.equal((await delivery()).attempts, 1);
  const resumed = `^(topic \\S+ of )?publisher publish\\.${broker.name} (is publishing|takes messages) again$`;
  assert.match(logs.lines("info", "publishing").join("\n"), new RegExp(resumed));
}
