import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createOutbox, type Duration, event, fireAll, receiver, runRelay } from "../../../../mod.ts";
import { buildOutbox } from "../../../../src/outbox.ts";
import type { LibsqlClient, LibsqlTransaction } from "../../../../src/storage/sqlite/drivers/libsql.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import { ManualClock } from "../../../../src/testing/manual_clock.ts";
import { systemClock } from "../../../../src/util/clock.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { GivenFile } from "./given.ts";

const Fired = event<{ n: number }>("changes.fired");

/** A relay that polls so rarely that only change detection can wake it. Records its statements. */
async function relayOn(
  given: GivenFile,
  wake: "notify" | "poll" = "notify",
  poll: Duration = { hours: 1 },
  clock = systemClock,
) {
  const sent: string[] = [];
  const client = counted(given.client() as unknown as LibsqlClient, sent);
  const ran: number[] = [];
  const outbox = buildOutbox({
    storage: libsqlStorage(queuedClient(client)),
    receivers: [receiver(Fired, "count", ({ n }) => void ran.push(n))],
    settings: { wake, poll },
  }, clock);
  const stop = new AbortController();
  const ready = Promise.withResolvers<void>();
  const relay = runRelay(outbox, { signal: stop.signal, onReady: ready.resolve });
  await ready.promise;
  return {
    ran,
    sent,
    [Symbol.asyncDispose]: async () => {
      stop.abort();
      await relay;
      await outbox.close();
    },
  };
}

/** The client, with a note of each statement that it was given. */
function counted<Tx extends LibsqlTransaction>(client: LibsqlClient<Tx>, sent: string[]): LibsqlClient<Tx> {
  return new Proxy(client, {
    get(target, property) {
      const value: unknown = Reflect.get(target, property, target);
      if (typeof value !== "function") return value;
      return (...args: unknown[]) => {
        if (property === "execute") sent.push((args[0] as { sql: string }).sql);
        else if (property !== "close") sent.push(String(property));
        return value.apply(target, args);
      };
    },
  });
}

/** Fires as another process would, bypassing the in-process state shared per file path. */
async function fireElsewhere(given: GivenFile, n: number): Promise<void> {
  const outbox = createOutbox({
    storage: given.storage(),
    receivers: [receiver(Fired, "count", () => {})],
    settings: { wake: "poll" },
  });
  await outbox.transaction((tx) => fireAll(tx, [Fired({ n })]));
}

describe("libSQL: another process's commit", () => {
  it("is noticed long before the poll, by a pragma", async () => {
    await using given = await GivenFile.migrated();
    await using relay = await relayOn(given);
    for (let n = 1; n <= 10; n++) {
      await fireElsewhere(given, n);
      await waitFor(() => relay.ran.length === n, { what: `delivery ${n}`, everyMs: 1 });
      await takeTime(20);
    }
    assert.equal(relay.ran.length, 10);
  });

  it("costs an idle relay one pragma per check", async () => {
    await using given = await GivenFile.migrated();
    await using relay = await relayOn(given, "notify", { hours: 1 }, new ManualClock());
    await waitFor(() => relay.sent.filter((sql) => sql === "pragma data_version").length > 5, { what: "looks" });
    const before = relay.sent.length;
    // These timers are shorter than the interval between checks, so at most one check runs per timer.
    for (let timers = 0; timers < 10; timers++) await takeTime(45);
    const sent = relay.sent.slice(before);
    assert.ok(sent.every((sql) => sql === "pragma data_version"), sent.join("\n"));
    assert.ok(sent.length <= 11, `${sent.length} checks`);
  });

  it("is not watched for in polling mode", async () => {
    await using given = await GivenFile.migrated();
    await using relay = await relayOn(given, "poll", { milliseconds: 200 });
    await fireElsewhere(given, 1);
    await waitFor(() => relay.ran.length === 1, { what: "the poll" });
    assert.deepEqual(relay.sent.filter((sql) => sql === "pragma data_version"), []);
  });
});
