import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Pool } from "pg";
import type { Sql } from "postgres";
import { DatabaseUnreachable, WorkFailed } from "../../../src/errors.ts";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import type { Source } from "../../../src/storage/postgres/drivers/detect.ts";
import { PostgresStorage } from "../../../src/storage/postgres/storage.ts";
import type { Fence } from "../../../src/storage/settlement.ts";
import type { Acknowledgement, StorageTransaction } from "../../../src/storage/storage.ts";
import { aDelivery, anEvent, range, retryIn, succeeded } from "./samples.ts";
import { type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";

type Connect = (url: string, options: object) => unknown;
type Rows = Record<string, unknown>[];

const LIMITS = { timeoutMs: 30_000, success: succeeded };

/** A deferred trigger records each note's commit, or does what the note says. */
function notesIn(schema: string): string {
  return `
create table ${schema}.notes (note text);
create table ${schema}.commits (note text, query text, at timestamptz);
create function ${schema}.at_commit() returns trigger language plpgsql as $$ begin
  if new.note = 'refused' then raise check_violation; end if;
  if new.note = 'cancelled' then raise query_canceled; end if;
  if new.note = 'killed' then perform pg_terminate_backend(pg_backend_pid()), pg_sleep(60); end if;
  if new.note = 'hung' then perform pg_sleep(60); end if;
  insert into ${schema}.commits values (new.note, current_query(), clock_timestamp());
  return null;
end $$;
create constraint trigger at_commit after insert on ${schema}.notes initially deferred
  for each row execute function ${schema}.at_commit();
alter table ${schema}.events add check (name <> 'refused')`;
}

/** A lazy query, except with `pg`. */
function query({ client }: StorageTransaction, text: string): Promise<Rows> {
  const on = client as { unsafe?(text: string): Promise<Rows>; query(text: string): Promise<{ rows: Rows }> };
  return on.unsafe ? on.unsafe(text) : on.query(text).then(({ rows }) => rows);
}

/** A storage on a factory. A spare transaction lasts one turn, so tests do no I/O between a commit and its successor. */
class Chains implements AsyncDisposable {
  readonly connections: Connections<unknown>;
  readonly storage: PostgresStorage<unknown>;
  readonly #place: FreshSchema;
  readonly #warmUps: Fence[] = [];

  constructor(place: FreshSchema, connect: Connect, url = place.url) {
    this.#place = place;
    const factory = (options: object) => connect(`${url}?application_name=${place.schema}`, options);
    this.connections = new Connections(factory as Source<unknown>, null, null, undefined, 4);
    this.storage = new PostgresStorage(this.connections, place.schema);
  }

  /** Empties the tables, and claims `count` new deliveries. */
  async claim(count: number): Promise<[Fence, Fence, Fence]> {
    await this.sql("delete from $.deliveries; delete from $.history; delete from $.notes; delete from $.commits");
    const events = range(count + 2).map(() => anEvent());
    await this.storage.transaction((tx) => this.storage.append(tx, events, events.map((event) => aDelivery(event))));
    const receivers = [{ key: "stock.reserve", leaseMs: 60_000 }];
    const fences = (await this.storage.claim({ worker: "w", limit: 200, receivers })).map(({ fence }) => fence);
    this.#warmUps.push(...fences.splice(0, 2));
    return fences as [Fence, Fence, Fence];
  }

  /** Commits two deliveries, the second of which leaves a spare transaction. */
  async makeSpare(): Promise<void> {
    for (const fence of this.#warmUps.splice(0)) await this.deliver(fence, "warm-up");
  }

  async open(fence: Fence): Promise<Acknowledgement> {
    return (await this.storage.acknowledge(fence, LIMITS))!;
  }

  async openOnSpare(fence: Fence): Promise<Acknowledgement> {
    await this.makeSpare();
    const opened = await this.open(fence);
    assert.equal(await this.wasSpare(opened), true);
    return opened;
  }

  /** Whether the transaction began with the message that committed the last note. */
  async wasSpare({ tx }: Acknowledgement): Promise<unknown> {
    return (await query(tx, `select now() < max(at) as was from ${this.#place.schema}.commits`))[0]!.was;
  }

  note(tx: StorageTransaction, note: string): Promise<Rows> {
    return query(tx, `insert into ${this.#place.schema}.notes values ('${note}')`);
  }

  async commit(opened: Acknowledgement, note: string): Promise<void> {
    await this.note(opened.tx, note);
    assert.equal(await opened.finish(succeeded), "applied");
  }

  async deliver(fence: Fence, note: string): Promise<void> {
    await this.commit(await this.open(fence), note);
  }

  /** Returns the first column. `$.` stands for the schema. */
  async sql(text: string): Promise<unknown[]> {
    const rows = await this.#place.sql.unsafe(text.replaceAll("$.", `${this.#place.schema}.`)).values();
    return rows.map(([value]) => value);
  }

  sessions(condition: string): Promise<unknown[]> {
    return this.sql(
      `select pid from pg_stat_activity where application_name = '${this.#place.schema}' and ${condition}`,
    );
  }

  async noneOpen(): Promise<void> {
    await waitFor(async () => (await this.sessions("state <> 'idle'")).length === 0, { what: "transactions to end" });
  }

  /** Asserts what was committed after the warm-up. */
  async assertCommitted(notes: readonly string[], successes: readonly Fence[]): Promise<void> {
    assert.deepEqual(await this.sql("select note from $.notes where note <> 'warm-up' order by 1"), notes);
    const ids = await this.sql("select id::text from $.history h order by h.id offset 2");
    assert.deepEqual(ids, successes.map(({ id }) => id));
  }

  /** Asserts that the next delivery can still be undone, and that the one after it commits. */
  async assertRecovers(undone: Fence, kept: Fence): Promise<void> {
    const opened = await this.open(undone);
    await this.note(opened.tx, "undone");
    assert.equal(await opened.finish(retryIn(1_000)), "applied");
    await this.deliver(kept, "kept");
    await this.assertCommitted(["kept"], [kept]);
    await this.noneOpen();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.storage.close();
  }
}

function failedWith(code: string): (error: unknown) => boolean {
  return (error) => error instanceof WorkFailed && Object.values(error.cause as object).includes(code);
}

/** Tests of the commit that also begins the next receiver's transaction. */
export function describeChains(driver: string, connect: Connect): void {
  describe(`chained transactions, ${driver}`, () => {
    let place: FreshSchema;
    before(async () => {
      place = await freshSchema(postgresUrls().at(-1)!.url);
      await using chains = new Chains(place, connect);
      await chains.storage.migrate();
      await place.sql.unsafe(notesIn(place.schema));
    });
    after(() => place[Symbol.asyncDispose]());

    it("commit only their own work and success", async () => {
      await using chains = new Chains(place, connect);
      const [a, b, c] = await chains.claim(3);
      await chains.commit(await chains.openOnSpare(a), "a");
      const second = await chains.open(b);
      assert.equal(await chains.wasSpare(second), true);
      await chains.note(second.tx, "b");
      await chains.assertCommitted(["a"], [a]);
      assert.equal(await second.finish(retryIn(1_000)), "applied");
      await chains.deliver(c, "c");
      await chains.assertCommitted(["a", "c"], [a, c]);
    });

    it("record no success if a deferred constraint fails", async () => {
      await using chains = new Chains(place, connect);
      const [a, b, c] = await chains.claim(3);
      const opened = await chains.openOnSpare(a);
      await assert.rejects(chains.commit(opened, "refused"), failedWith("23514"));
      await chains.assertRecovers(b, c);
      assert.equal(await opened.finish(retryIn(1_000)), "applied");
    });

    for (const isAwaited of [true, false]) {
      it(`record no success after a failed statement that was ${isAwaited ? "caught" : "not awaited"}`, async () => {
        await using chains = new Chains(place, connect);
        const [a, b, c] = await chains.claim(3);
        const opened = await chains.openOnSpare(a);
        await chains.note(opened.tx, "a");
        const failing = query(opened.tx, "select 1 / 0").catch(() => {});
        if (isAwaited) await failing;
        await assert.rejects(opened.finish(succeeded), WorkFailed);
        await chains.assertRecovers(b, c);
      });
    }

    if (driver === "pg") {
      it("record no success after a failure that only a callback saw", async () => {
        await using chains = new Chains(place, connect);
        const [a, b, c] = await chains.claim(3);
        const opened = await chains.openOnSpare(a);
        await new Promise((resolve) => (opened.tx.client as Pool).query("select 1 / 0", resolve));
        await assert.rejects(opened.finish(succeeded), WorkFailed);
        await chains.assertRecovers(b, c);
      });
    }

    if (driver === "postgres.js") {
      it("do not pass on a failure that only the driver remembers", async () => {
        await using chains = new Chains(place, connect);
        const [a, b, c] = await chains.claim(3);
        const opened = await chains.openOnSpare(a);
        await assert.rejects((opened.tx.client as Sql)`select ${undefined as never}`, { code: "UNDEFINED_VALUE" });
        await assert.rejects(chains.commit(opened, "a"), WorkFailed);
        await chains.assertRecovers(b, c);
      });
    }

    it("record no success if a pipelined fire fails", async () => {
      await using chains = new Chains(place, connect);
      const [a, b, c] = await chains.claim(3);
      const opened = await chains.openOnSpare(a);
      await chains.note(opened.tx, "a");
      // Only `pg` waits for the insert.
      await chains.storage.append(opened.tx, [anEvent({ name: "refused" })], []).catch(() => {});
      await assert.rejects(opened.finish(succeeded), driver === "pg" ? WorkFailed : failedWith("23514"));
      await chains.assertRecovers(b, c);
    });

    it("reject the previous delivery's handle and lazy queries", async () => {
      await using chains = new Chains(place, connect);
      const [a, b] = await chains.claim(2);
      const first = await chains.openOnSpare(a);
      // An unawaited plain INSERT would fail the commit.
      const text = `do $$ begin insert into ${place.schema}.notes values ('lazy'); end $$`;
      const lazy = driver === "pg" ? undefined : query(first.tx, text);
      await chains.commit(first, "a");
      const second = await chains.open(b);
      assert.equal(await chains.wasSpare(second), true);
      assert.throws(() => chains.note(first.tx, "late"), /its receiver has returned/);
      await assert.rejects(chains.storage.append(first.tx, [anEvent()], []), /its receiver has returned/);
      if (lazy) await assert.rejects(async () => await lazy, /its receiver has returned/);
      await chains.commit(second, "b");
      await chains.assertCommitted(["a", "b"], [a, b]);
    });

    it("inherit no local setting, role, access mode, isolation level or timeout", async () => {
      await using chains = new Chains(place, connect);
      const [a, b] = await chains.claim(2);
      const settings =
        `select pg_backend_pid() as pid, current_user::text as role, string_agg(setting, ' ' order by name)
        as settings from pg_settings where name ~ '^(transaction_|work_mem$|statement_timeout$|idle_in_transaction)'`;
      const first = await chains.openOnSpare(a);
      const [initial] = await query(first.tx, settings);
      await query(
        first.tx,
        `set local work_mem = '77MB'; set local statement_timeout = '20s'; set local role pg_monitor;
        set local idle_in_transaction_session_timeout = '20s'; set default_transaction_isolation = serializable;
        set transaction read only`,
      );
      await first.finish(succeeded);
      const second = await chains.open(b);
      assert.deepEqual((await query(second.tx, settings))[0], initial);
      await chains.commit(second, "b");
      await chains.assertCommitted(["b"], [a, b]);
    });

    it("stop when the server becomes read-only", async () => {
      await using chains = new Chains(place, connect);
      const [a, b] = await chains.claim(2);
      const first = await chains.openOnSpare(a);
      await query(first.tx, "set default_transaction_read_only = on");
      await chains.commit(first, "a");
      await assert.rejects(chains.open(b), /temporarily unavailable \(25006\)/);
      await chains.assertCommitted(["a"], [a]);
    });

    it("reject a lost claim", async () => {
      await using chains = new Chains(place, connect);
      const [a, b, c] = await chains.claim(3);
      await chains.makeSpare();
      assert.equal(await chains.open({ ...a, claimedAt: a.claimedAt - 1n }), null);
      await chains.assertRecovers(b, c);
    });

    it("lock a delivery whose lease has lapsed", async () => {
      await using chains = new Chains(place, connect);
      const [a, b, c] = await chains.claim(3);
      await chains.sql(`update $.deliveries set leased_until = now() - interval '1 second' where id = ${a.id}`);
      const opened = await chains.openOnSpare(a);
      assert.deepEqual(await chains.sql(`select 1 from $.deliveries where id = ${a.id} for update skip locked`), []);
      await chains.note(opened.tx, "a");
      assert.equal(await opened.finish(retryIn(1_000)), "applied");
      await chains.assertRecovers(b, c);
    });

    it("commit a batch", async () => {
      await using chains = new Chains(place, connect);
      const [a, b, c] = await chains.claim(3);
      await chains.makeSpare();
      const opened = (await chains.storage.acknowledgeAll([a, b, c], LIMITS))!;
      assert.equal(await chains.wasSpare(opened), true);
      await chains.note(opened.tx, "batch");
      await opened.finishAll([succeeded, retryIn(1_000), succeeded]);
      await chains.assertCommitted(["batch"], [a, c]);
    });

    it("release an ordered key only at the commit", async () => {
      await using chains = new Chains(place, connect);
      await chains.claim(0);
      const { storage } = chains;
      const events = [anEvent(), anEvent()];
      const ordered = events.map((event) => aDelivery(event, { receiverKey: "ordered", orderKey: "k" }));
      await storage.transaction((tx) => storage.append(tx, events, ordered));
      const request = {
        worker: "w",
        limit: 10,
        window: 10,
        receivers: [{ key: "ordered", leaseMs: 60_000, blocksOnDead: true }],
      };
      const claim = async () => (await storage.claimOrdered(request)).rows;
      const [head] = await claim();
      const opened = await chains.openOnSpare(head!.fence);
      assert.deepEqual(await claim(), []);
      await chains.commit(opened, "head");
      assert.deepEqual((await claim()).map(({ event }) => event.id), [events[1]!.id]);
    });

    it("support savepoints, after which the chain ends", async () => {
      await using chains = new Chains(place, connect);
      const [a, b] = await chains.claim(2);
      await chains.sql(`update $.deliveries set lapses = 1 where id = ${b.id}`);
      const opened = await chains.openOnSpare(a);
      await opened.tx.savepoint((inner) => chains.note(inner, "inner"));
      await chains.commit(opened, "a");
      // This one runs in a savepoint, which postgres.js must name as the first.
      const second = await chains.open(b);
      assert.equal(await chains.wasSpare(second), false);
      await assert.rejects(second.tx.savepoint((inner) => chains.note(inner, "undone").then(() => assert.fail())));
      await chains.commit(second, "b");
      await chains.assertCommitted(["a", "b", "inner"], [a, b]);
    });

    for (const note of ["killed", "cancelled"]) {
      it(`do not blame the receiver for a commit that is ${note}`, async () => {
        await using chains = new Chains(place, connect);
        const [a, b, c] = await chains.claim(3);
        const opened = await chains.openOnSpare(a);
        await assert.rejects(chains.commit(opened, note), (error) => !(error instanceof WorkFailed));
        await chains.assertRecovers(b, c);
      });
    }

    it("keep a commit whose response is lost", async () => {
      await using proxy = await tcpProxy(place.url);
      await using chains = new Chains(place, connect, proxy.url);
      const [a, b] = await chains.claim(2);
      const opened = await chains.openOnSpare(a);
      proxy.loseAnswerTo(/commit; begin/, "cut");
      await assert.rejects(chains.commit(opened, "a"), (error) => !(error instanceof WorkFailed));
      assert.equal(await chains.open(a), null);
      await chains.deliver(b, "b");
      await chains.assertCommitted(["a", "b"], [a, b]);
    });

    it("report an outage if the spare has lost its connection", async () => {
      await using proxy = await tcpProxy(place.url);
      await using chains = new Chains(place, connect, proxy.url);
      const [a, b] = await chains.claim(2);
      await chains.makeSpare();
      proxy.cut("end");
      await assert.rejects(chains.open(a), DatabaseUnreachable);
      await chains.deliver(b, "b");
      await chains.assertCommitted(["b"], [b]);
    });

    it("replace the pool if the end of a spare gets no response", async () => {
      await using proxy = await tcpProxy(place.url);
      await using chains = new Chains(place, connect, proxy.url);
      await chains.claim(0);
      await chains.makeSpare();
      const { connections, connections: { work } } = chains;
      proxy.silence();
      Object.assign(connections, { deadlineMs: 1 });
      await waitFor(() => connections.work !== work, { what: "a new pool" });
      proxy.cut("end");
    });

    it("ignore a late abandon() of the previous delivery", async () => {
      await using chains = new Chains(place, connect);
      const [a, b] = await chains.claim(2);
      const { work } = chains.connections;
      const first = await chains.openOnSpare(a);
      await chains.commit(first, "a");
      const second = await chains.open(b);
      await first.abandon();
      await chains.commit(second, "b");
      await chains.assertCommitted(["a", "b"], [a, b]);
      assert.equal(chains.connections.work, work);
    });

    it("cancel a hung commit", async () => {
      await using chains = new Chains(place, connect);
      const [a, b, c] = await chains.claim(3);
      const opened = await chains.openOnSpare(a);
      const failed = assert.rejects(chains.commit(opened, "hung"), (error) => !(error instanceof WorkFailed));
      await waitFor(async () => (await chains.sessions("wait_event = 'PgSleep'")).length, { what: "the commit" });
      await opened.abandon();
      await failed;
      await chains.assertRecovers(b, c);
    });

    it("end a spare that nobody takes, even under fake timers", async () => {
      await using chains = new Chains(place, connect);
      const [a] = await chains.claim(1);
      const opened = await chains.openOnSpare(a);
      await chains.note(opened.tx, "a");
      // `FakeTime` would also reset `performance.now`, which delays the shared timer in later tests.
      const { setTimeout } = globalThis;
      Object.assign(globalThis, { setTimeout: () => 0 });
      await opened.finish(succeeded).finally(() => Object.assign(globalThis, { setTimeout }));
      await chains.noneOpen();
    });

    it("end a spare when the storage closes", async () => {
      const chains = new Chains(place, connect);
      await chains.claim(0);
      await chains.makeSpare();
      await chains.storage.close();
      await waitFor(async () => (await chains.sessions("true")).length === 0, { what: "connections to close" });
      await chains.assertCommitted([], []);
    });

    it("yield the connection to a waiting transaction of the application", async () => {
      await using chains = new Chains(place, connect);
      const [a] = await chains.claim(1);
      const opened = await chains.openOnSpare(a);
      const done = Promise.withResolvers<void>();
      const others = range(chains.connections.work.max).map(() => chains.storage.transaction(() => done.promise));
      await chains.commit(opened, "a");
      done.resolve();
      await Promise.all(others);
      assert.deepEqual(await chains.sql("select lower(query) from $.commits where note = 'a'"), ["commit"]);
    });
  });
}
