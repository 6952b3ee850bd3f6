import assert from "node:assert/strict";
import { deliverPending, fire, joinTransaction, type Outbox, receiver, type Tx } from "../../../../mod.ts";
import { coreOf } from "../../../../src/core.ts";
import { commitWatcherOf } from "../../../../src/firing/commit_watcher.ts";
import { Random } from "../../../proof/random.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { onOrder, order, StockReserved } from "../samples.ts";

const SEEDS = 30;
const MAX_DEPTH = 4;
const undo = new Error("undo");

type Work = (tx: Tx, client: unknown) => Promise<void>;

/** Sets a savepoint with a text that does not start with the keyword. */
async function savepointInScript(given: Given, client: unknown, name: string): Promise<void> {
  // This suite's MySQL pools accept one statement per text.
  const text = given.dialect === "mysql" ? `/*!50000 savepoint ${name} */` : `select ';'; savepoint ${name}; select 1`;
  const on = client as Partial<Record<"executeMultiple" | "exec", (text: string) => unknown>>;
  await (on.executeMultiple
    ? on.executeMultiple(text)
    : on.exec
    ? on.exec(text)
    : given.database.execute(client, text));
}

/** Runs random work in transactions, and keeps a model of what must commit: a list that each rollback truncates. */
class RandomWork {
  readonly expected: number[] = [];
  readonly notified: number[] = [];
  /** What the latest transaction did, for the failure message. */
  trace: string[] = [];
  readonly outbox: Outbox;
  readonly #given: Given;
  #random = new Random(0);
  #count = 0;
  #inReceiver: Work | undefined;

  constructor(given: Given) {
    this.#given = given;
    this.outbox = given.outbox([
      onOrder("after", ({ orderId }) => this.notified.push(orderId), { mode: "on-commit" }),
      receiver(StockReserved, "work", async (_, ctx) => {
        const tx = await ctx.transaction();
        await this.#inReceiver!(tx, tx.client);
      }),
    ]);
  }

  /** The ways to open a transaction. Each rejects with `undo` if the work does. */
  readonly roots = {
    "outbox.transaction": (work: Work) => this.outbox.transaction((tx) => work(tx, tx.client)),
    "ctx.transaction": async (work: Work) => {
      this.#inReceiver = work;
      await this.#given.fire(this.outbox, StockReserved({ orderId: 0 }));
      if ((await deliverPending(this.outbox)).failed) throw undo;
    },
    joining: (work: Work) =>
      this.outbox.joining((join) => this.#given.database.begin((client) => work(join(client), client))),
    joinTransaction: (work: Work) =>
      this.#given.database.begin((client) => work(joinTransaction(this.outbox, client), client)),
  };

  async run(root: keyof RandomWork["roots"], seed: number): Promise<void> {
    this.#random = new Random(seed);
    this.trace = [`seed ${seed}:`];
    await this.#undoable(root, 0, this.roots[root]);
  }

  /** Runs random steps in a scope, and sometimes throws to roll it back. */
  async #undoable(name: string, depth: number, open: (work: Work) => Promise<unknown>): Promise<void> {
    const { length } = this.expected;
    const isUndone = this.#random.next() < (depth === 0 ? 0.15 : 0.5);
    const running = open(async (tx, client) => {
      await this.#steps(name, depth, tx, client);
      if (isUndone) throw undo;
    });
    if (!isUndone) return void await running;
    await assert.rejects(running, undo);
    this.trace.push("undone");
    this.expected.length = length;
  }

  async #steps(name: string, depth: number, tx: Tx, client: unknown): Promise<void> {
    this.trace.push(`${name} {`);
    for (let left = 1 + this.#random.below(3); left > 0; left--) {
      if (depth === MAX_DEPTH || this.#random.next() < 0.15 + depth * 0.15) await this.#place(tx, client);
      else await this.#random.pick(this.#nestings(depth + 1, tx, client))();
    }
    this.trace.push("}");
  }

  async #place(tx: Tx, client: unknown): Promise<void> {
    const id = ++this.#count;
    this.trace.push(`fire ${id}`);
    await this.#given.note(client, String(id));
    await fire(tx, order(id));
    this.expected.push(id);
  }

  #nestings(depth: number, tx: Tx, client: unknown): (() => Promise<void>)[] {
    const { outbox } = this;
    const given = this.#given;
    const sql = (text: string) => given.database.execute(client, text);
    const inSql = (isScript: boolean) => async (work: Work) => {
      const name = `mine_${++this.#count}`;
      await (isScript ? savepointInScript(given, client, name) : sql(`savepoint ${name}`));
      try {
        await work(tx, client);
      } catch (error) {
        if (error === undo) await sql(`rollback to ${isScript ? "" : "savepoint "}${name}`);
        throw error;
      }
      if (this.#random.below(2) === 0) await sql(`release savepoint ${name}`);
    };
    const all = [
      () => this.#undoable("tx.savepoint", depth, (work) => tx.savepoint((inner) => work(inner, inner.client))),
      () => this.#undoable("SQL savepoint", depth, inSql(false)),
      () => this.#undoable("savepoint in a script", depth, inSql(true)),
      () => this.#steps("joinTransaction", depth, joinTransaction(outbox, client), client),
    ];
    // With one writer, `joining` would wait for the open transaction.
    if (!given.oneWriter) all.push(() => outbox.joining((join) => this.#steps("joining", depth, join(client), client)));
    const driver = client as { savepoint?(work: (inner: unknown) => Promise<void>): Promise<unknown> };
    if (driver.savepoint) {
      all.push(() =>
        this.#undoable(
          "driver savepoint",
          depth,
          (work) => driver.savepoint!((inner) => work(joinTransaction(outbox, inner), inner)),
        )
      );
    }
    return all;
  }
}

const ascending = (values: readonly unknown[]): number[] => values.map(Number).sort((a, b) => a - b);

function matchesModel(root: keyof RandomWork["roots"]): Cases[string] {
  return async (given) => {
    const work = new RandomWork(given);
    const watcher = commitWatcherOf(coreOf(work.outbox, "flush it"));
    for (const seed of upTo(SEEDS)) {
      try {
        await work.run(root, seed);
        await waitFor(() => watcher.flush().then(() => work.notified.length >= work.expected.length), {
          what: "the on-commit receivers",
        });
        const events = await given.storage.findEvents({ name: order().definition.name });
        const { expected } = work;
        assert.deepEqual({
          rows: ascending(await given.notes()),
          events: ascending(events.map(({ payload }) => JSON.parse(payload).orderId)),
          notified: ascending(work.notified),
        }, { rows: expected, events: expected, notified: expected });
      } catch (cause) {
        throw new Error(`${work.trace.join(" ")}\n${cause}`, { cause });
      }
    }
    assert.ok(work.expected.length > 0);
  };
}

export const nestingCases: Cases = {
  "random joins and savepoints in outbox.transaction match a model": matchesModel("outbox.transaction"),
  "random joins and savepoints in ctx.transaction match a model": matchesModel("ctx.transaction"),
  "random joins and savepoints in joining match a model": matchesModel("joining"),
  "random joins and savepoints in joinTransaction match a model": matchesModel("joinTransaction"),

  "events are looked up after the commit only if SQL set a savepoint": async (given) => {
    const ran: string[] = [];
    const storage = given.changed({ findEvents: (filter) => (ran.push("lookup"), given.storage.findEvents(filter)) });
    const outbox = given.outbox([
      onOrder("eager", ({ orderId }) => ran.push(`eager ${orderId}`), { eager: true }),
      onOrder("after", ({ orderId }) => ran.push(`after ${orderId}`), { mode: "on-commit" }),
    ], { storage });
    await outbox.transaction(async (tx) => {
      await given.note(tx.client, "text; savepoint a");
      await tx.savepoint((inner) => fire(inner, order(1)));
    });
    assert.deepEqual(ran.splice(0), ["eager 1", "after 1"]);
    await outbox.transaction(async (tx) => {
      await fire(tx, order(2));
      await savepointInScript(given, tx.client, "attempt");
      await fire(tx, order(3));
      await given.database.execute(tx.client, "rollback to attempt");
    });
    assert.deepEqual(ran, ["lookup", "eager 2", "after 2"]);
  },

  "a savepoint of another outbox's join drops the on-commit work of the owner's events": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("after", ({ orderId }) => ran.push(orderId), { mode: "on-commit" })]);
    await outbox.transaction(async (tx) => {
      await fire(tx, order(1));
      const joined = joinTransaction(given.outbox([]), tx.client);
      await assert.rejects(joined.savepoint(() => fire(tx, order(2)).then(() => Promise.reject(undo))), undo);
    });
    assert.equal((await given.events()).length, 1);
    assert.deepEqual(ran, [1]);
  },

  "a SQL rollback around a delivery in the caller's transaction drops its on-commit work": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([
      receiver(StockReserved, "work", (_, ctx) => fire(ctx, order())),
      onOrder("after", ({ orderId }) => ran.push(orderId), { mode: "on-commit" }),
    ]);
    await outbox.transaction(async (tx) => {
      await fire(tx, StockReserved({ orderId: 1 }));
      await given.database.execute(tx.client, "savepoint attempt");
      assert.deepEqual(await deliverPending(tx), { succeeded: 1 });
      await given.database.execute(tx.client, "rollback to attempt");
    });
    assert.deepEqual(ran, []);
  },
};
