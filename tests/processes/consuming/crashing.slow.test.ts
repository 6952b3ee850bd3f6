import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Storage } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { execute } from "../e2e/app.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { consume, type Orders } from "./crasher.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

/** A migrated database of a test's own. */
class Fixture implements AsyncDisposable {
  readonly url: string;
  readonly storage: Storage;
  readonly #database: AsyncDisposable;

  constructor(database: AsyncDisposable & { readonly url: string }, storage: Storage) {
    this.url = database.url;
    this.storage = storage;
    this.#database = database;
  }

  static async on(kind: string): Promise<Fixture> {
    const database = kind === "Postgres" ? await freshDatabase() : temporaryFile();
    const { storage } = await openStorage(database.url);
    await storage.migrate();
    const place = new Fixture(database, storage);
    await place.query("create table effects (n integer not null)");
    return place;
  }

  query(sql: string): Promise<Record<string, unknown>[]> {
    return backendOf(this.storage).transaction((tx) => execute(tx.client, sql));
  }

  /** Starts a consumer process and kills it once it hangs. */
  async crash(orders: Orders): Promise<void> {
    await using victim = startProcess(new URL("./crasher.ts", import.meta.url), {
      env: { DATABASE_URL: this.url, CRASHER: JSON.stringify(orders) },
    });
    await victim.line(`holding ${orders.holds}`);
    victim.kill("SIGKILL");
    await victim.exited;
  }

  /** Consumes in this process, without crashing. */
  receive(more: Partial<Orders> = {}): Promise<string[]> {
    return consume(backendOf(this.storage), { site: "transaction", fails: false, does: "receive", ...more });
  }

  async effects(): Promise<number> {
    return (await this.query("select n from effects")).length;
  }

  /** Retries until the crashed process's lease has expired. */
  async retried(more: Partial<Orders> = {}): Promise<string[]> {
    return await waitFor(async () => {
      const outcomes = await this.receive({ does: "retry", ...more });
      return outcomes.length > 0 ? outcomes : undefined;
    }, { what: "the parked message to be due", everyMs: 50 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.storage.close();
    await this.#database[Symbol.asyncDispose]();
  }
}

const inside = { site: "transaction", fails: false, does: "receive" } as const;
const outside = { ...inside, site: "outside" } as const;

for (const kind of ["Postgres", "libSQL"]) {
  describe(`a consumer that is killed, on ${kind}`, () => {
    for (const holds of ["claimed", "worked"] as const) {
      it(`once it has ${holds}, before commit: rolls back and processes the redelivery once`, async () => {
        await using place = await Fixture.on(kind);
        await place.crash({ ...inside, holds });
        assert.equal(await place.effects(), 0);
        assert.deepEqual([...await place.receive(), ...await place.receive()], ["processed", "duplicate"]);
        assert.equal(await place.effects(), 1);
      });
    }

    it("between commit and acknowledgement: the redelivery is a duplicate", async () => {
      await using place = await Fixture.on(kind);
      await place.crash({ ...inside, holds: "recorded" });
      assert.deepEqual(await place.receive(), ["duplicate"]);
      assert.equal(await place.effects(), 1);
    });

    it("between failure and parking: the redelivery is a first attempt", async () => {
      await using place = await Fixture.on(kind);
      await place.crash({ ...inside, fails: true, holds: "failed" });
      assert.deepEqual(await place.receive(), ["processed"]);
      assert.equal(await place.effects(), 1);
    });

    it("between parking and acknowledgement: the redelivery runs the parked message, once", async () => {
      await using place = await Fixture.on(kind);
      await place.crash({ ...inside, fails: true, holds: "kept" });
      assert.deepEqual([...await place.receive(), ...await place.receive()], ["processed", "duplicate"]);
      assert.deepEqual(await place.receive({ does: "retry" }), []);
      assert.equal(await place.effects(), 1);
    });

    for (const holds of ["claimed", "worked"] as const) {
      it(`during a retry, once it has ${holds}: another worker takes over after the lease`, async () => {
        await using place = await Fixture.on(kind);
        assert.deepEqual(await place.receive({ fails: true }), ["parked"]);
        await waitFor(async () => await backendOf(place.storage).inbox.nextDue("crashing") === 0, {
          what: "it to be due",
        });
        await place.crash({ ...inside, does: "retry", holds });
        assert.equal(await place.effects(), 0);
        assert.deepEqual(await place.retried(), ["processed"]);
        assert.equal(await place.effects(), 1);
      });
    }

    for (const [holds, effects] of [["claimed", 0], ["worked", 1]] as const) {
      it(`during external work, once it has ${holds}: leaves a gap that reconciling retries`, async () => {
        await using place = await Fixture.on(kind);
        await place.crash({ ...outside, holds });
        assert.equal(await place.effects(), effects);
        assert.deepEqual(await place.receive(outside), ["duplicate"], "Not by the broker's copy");
        const [gap] = await waitFor(async () => {
          const gaps = await backendOf(place.storage).queries(messageQueries).gaps({ limit: 10 });
          return gaps.length > 0 ? gaps : undefined;
        }, { what: "the claim to lapse" });
        assert.equal(gap?.messageId, "fact-1");
        assert.deepEqual(await place.receive({ ...outside, does: "retry" }), [], "Nor unasked");
        assert.equal(await backendOf(place.storage).queries(messageQueries).reconcile([gap!.id]), 1);
        assert.deepEqual(await place.receive({ ...outside, does: "retry" }), ["processed"]);
        assert.equal(await place.effects(), effects + 1);
      });
    }
  });
}
