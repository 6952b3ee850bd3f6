import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import {
  consumer,
  createOutbox,
  deliverPending,
  event,
  fireAll,
  handle,
  receiveMessage,
  receiver,
} from "../../../../mod.ts";
import { sqliteStorage } from "../../../../src/storage/sqlite/builtin.ts";
import { LockRests } from "../../../../src/storage/sqlite/connection/lock_rests.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import { type Backend, backendOf } from "../../../../src/storage/contract/backend.ts";
import { realTimers } from "../../../../src/util/clock.ts";
import { range } from "../../../suite/storage/samples.ts";
import { temporaryFile } from "../../../support/databases.ts";
import { StoppedClock } from "../../../support/manual_time.ts";

const Placed = event<{ id: number }>("orders.placed");

/** Records the rests. Their timers never fire, as under an application's fake timers. */
class RecordedRests extends StoppedClock {
  readonly rests: number[] = [];
  readonly #setTimeout = realTimers.setTimeout;

  constructor() {
    super();
    Object.assign(realTimers, {
      setTimeout: (run: () => void, ms: number) => {
        if (ms > 200) return this.#setTimeout(run, ms);
        this.rests.push(Math.round(ms));
        this.advance(ms);
        return this.#setTimeout(() => {}, 0);
      },
    });
  }

  override [Symbol.dispose](): void {
    realTimers.setTimeout = this.#setTimeout;
    super[Symbol.dispose]();
  }
}

const drivers: Record<string, (path: string) => Backend> = {
  "libSQL": (path) => backendOf(libsqlStorage(() => queuedClient(createClient({ url: `file:${path}` })))),
  "node:sqlite": (path) => backendOf(sqliteStorage(() => new DatabaseSync(path))),
};

/** Each runs `work` in nine transactions without a break. */
const workers: Record<string, (storage: Backend, work: () => void) => Promise<void>> = {
  async deliverPending(storage, work) {
    const book = receiver(Placed, "book", (_, ctx) => ctx.transaction().then(work));
    await using outbox = createOutbox({ storage, receivers: [book] });
    await outbox.transaction((tx) => fireAll(tx, range(9).map((id) => Placed({ id }))));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 9 });
  },
  async "a consumer"(storage, work) {
    const billing = consumer("billing", { storage, handlers: { orders: handle(Placed, work) } });
    for (const id of range(9)) {
      const body = new TextEncoder().encode(JSON.stringify({ event_id: `${id}`, version: 1, payload: { id } }));
      assert.equal(
        await receiveMessage(billing, { topic: "orders", id: null, key: null, headers: {}, body }),
        "processed",
      );
    }
  },
};

describe("SQLite: rests between writes", () => {
  for (const [driver, open] of Object.entries(drivers)) {
    for (const [worker, run] of Object.entries(workers)) {
      it(`${worker} on ${driver} rests on a file, also under fake timers, but not in memory`, async () => {
        await using file = temporaryFile();
        for (const [path, expected] of [[file.path, [40, 40, 40, 110]], [":memory:", []]] as const) {
          using time = new RecordedRests();
          await using cleanup = new AsyncDisposableStack();
          const storage = cleanup.adopt(open(path), (storage) => storage.close());
          await storage.migrate();
          await run(storage, () => time.advance(400));
          assert.deepEqual(time.rests, expected);
        }
      });
    }
  }

  it("a process that mostly waits for the lock, or leaves it free, does not rest", () => {
    using time = new StoppedClock();
    const rests = new LockRests();
    for (const waitMs of [5_000, ...Array(1_000).fill(20)]) {
      rests.onLocking();
      time.advance(waitMs);
      rests.onLocking();
      time.advance(10);
      rests.onUnlocked();
      assert.equal(rests.restIfDue(realTimers.now()), undefined);
    }
  });

  it("the writes that a long transaction held up run before the rest", async () => {
    using time = new RecordedRests();
    const rests = new LockRests();
    const queuedAt = realTimers.now();
    rests.onLocking();
    time.advance(2_000);
    rests.onUnlocked();
    assert.equal(rests.restIfDue(queuedAt), undefined);
    await rests.restIfDue(realTimers.now());
    assert.deepEqual(time.rests, [40]);
  });
});
