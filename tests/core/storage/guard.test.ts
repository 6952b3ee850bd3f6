import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { guard, type GuardState } from "../../../src/storage/connection/guard.ts";

function state(): GuardState & { failures: unknown[] } {
  const failures: unknown[] = [];
  return { refusal: null, foreignSavepoints: { wereSet: false }, failures, failed: (error) => failures.push(error) };
}

/** A query that runs only when awaited, as in postgres.js. */
class LazyQuery extends Promise<string> {
  static runs = 0;
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }
  static make(): LazyQuery {
    return new LazyQuery((resolve) => resolve("row"));
  }
  values(): this {
    return this;
  }
  override then<A = string, B = never>(
    ok?: ((value: string) => A | PromiseLike<A>) | null,
    bad?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    LazyQuery.runs += 1;
    return super.then(ok, bad);
  }
}

describe("guard", () => {
  it("passes calls, templates and properties on to the client", async () => {
    const client = Object.assign((strings: TemplateStringsArray) => Promise.resolve(strings[0]), {
      unsafe(text: string) {
        return Promise.resolve(`${text} ${this.label}`);
      },
      label: "here",
    });
    const guarded = guard(client, state());
    assert.equal(await guarded`select`, "select");
    assert.equal(await guarded.unsafe("run"), "run here");
    assert.equal(guarded.label, "here");
    assert.equal(guarded.unsafe, guarded.unsafe);
  });

  it("rejects all use once revoked", () => {
    const watched = state();
    const guarded = guard(Object.assign(() => 1, { query: () => 2 }), watched);
    const { query } = guarded;
    watched.refusal = "It is over";
    assert.throws(() => guarded(), { name: "TypeError", message: "It is over" });
    assert.throws(() => guarded.query(), { name: "TypeError", message: "It is over" });
    assert.throws(() => query(), { name: "TypeError", message: "It is over" });
  });

  it("rejects transaction control statements in any spelling", () => {
    const ran: string[] = [];
    const run = (text: unknown): number => ran.push(String(text));
    const client = Object.assign((strings: TemplateStringsArray) => run(strings[0]), {
      unsafe: run,
      query: run,
      execute: run,
      executeMultiple: run,
      batch: (texts: readonly unknown[]) => texts.forEach(run),
    });
    const guarded = guard(client, state());
    const texts = [
      "begin",
      " COMMIT;",
      "rollback",
      "Rollback Work",
      "start transaction read only",
      "abort",
      "end",
      "begin; x",
      "select 1; commit",
      "select 1; end",
      `select '${"x".repeat(20_000)}'; commit`,
      "create trigger a after insert on b begin delete from c; end; end",
      "/* app='shop' */ commit",
      "-- done\nrollback",
      "; abort",
      "commit and chain",
      "/* a /* b */ c */ commit",
      "select E'\\''; commit; select ''",
      "select 1 as a$b$; commit; select 1 as c$b$",
      "select trigger, begin from shifts; commit",
      "create trigger a after update of begin on b execute function c(); end",
      "create procedure a() begin atomic end; end",
      "select 1; prepare transaction 'a'",
      "insert into a values ('b;'); -- c\n rollback;",
    ];
    for (const text of [...texts, "prepare transaction 'a'"]) {
      const refused = { name: "TypeError", message: /^Cannot run "[a-zA-Z ]+" in this transaction: the outbox begins/ };
      assert.throws(() => guarded(Object.assign([text], { raw: [text] })), refused, text);
      for (const method of ["unsafe", "query", "execute", "executeMultiple"] as const) {
        for (const given of [text, { text }, { sql: text }]) assert.throws(() => guarded[method](given), refused, text);
      }
      for (const given of [text, [text, [1]], { sql: text }]) {
        assert.throws(() => guarded.batch(["select 1", given]), refused, text);
      }
    }
    assert.deepEqual(ran, []);
    const others = ["rollback to savepoint a", "rollback work to a", "savepoint a", "release a", "select 1", "ending"];
    others.push("select 'a; commit'", "do $a$ begin null; end; $a$", "/* ; end */ select 1", "select 1 -- ; end");
    others.push("create table b (c); create trigger a after insert on b begin delete from c; end;");
    others.push(
      "insert into a values (E'it\\'s done; commit later')",
      `insert into a values ('${"x".repeat(9_000_000)}');`,
    );
    for (const text of others) guarded.query(text);
    guarded.batch(others);
    assert.deepEqual(ran, [...others, ...others]);
  });

  it("notices every way to set a savepoint, and ignores quoted text", () => {
    const run = (..._: unknown[]): void => {};
    const client = Object.assign(() => {}, { unsafe: run, batch: run, file: run, savepoint: run });
    const notices = (method: "unsafe" | "batch" | "file" | "savepoint", argument: unknown): boolean => {
      const watched = state();
      guard(client, watched)[method](argument);
      return watched.foreignSavepoints.wereSet;
    };
    for (
      const text of ["savepoint a", 'SAVEPOINT"a"', "select ';'; savepoint a; select 1", "/* /* */ */ savepoint a"]
    ) {
      assert.equal(notices("unsafe", text), true, text);
      assert.equal(notices("batch", ["select 1", { sql: text }]), true, text);
    }
    assert.deepEqual([notices("file", "import.sql"), notices("savepoint", run)], [true, true]);
    for (const text of ["select '; savepoint a'", "-- savepoint a", "select savepoint from a", "call a()"]) {
      assert.equal(notices("unsafe", text), false, text);
    }
  });

  it("rejects a lazy query awaited after revocation", async () => {
    const watched = state();
    const query = guard({ query: () => LazyQuery.make() }, watched).query().values();
    watched.refusal = "It is over";
    LazyQuery.runs = 0;
    await assert.rejects(async () => await query, { name: "TypeError", message: "It is over" });
    await assert.rejects(query.catch((error) => Promise.reject(error)), { message: "It is over" });
    assert.equal(LazyQuery.runs, 0);
    assert.throws(() => query.values(), { message: "It is over" });
  });

  it("runs a lazy query only when it is observed", async () => {
    LazyQuery.runs = 0;
    const query = guard({ query: () => LazyQuery.make() }, state()).query();
    await Promise.resolve();
    assert.equal(LazyQuery.runs, 0);
    assert.equal(await query, "row");
    assert.equal(LazyQuery.runs, 1);
  });

  it("reports a failed statement even if user code catches it", async () => {
    const watched = state();
    const boom = new Error("boom");
    await guard({ query: () => Promise.reject(boom) }, watched).query().catch(() => {});
    assert.deepEqual(watched.failures, [boom]);
  });

  it("guards a savepoint handle and leaves its rollback to the driver", async () => {
    const watched = state();
    const inner = { query: () => Promise.reject(new Error("inside")) };
    const outer = { savepoint: (work: (client: typeof inner) => Promise<void>) => work(inner) };
    let kept: typeof inner | undefined;
    await guard(outer, watched).savepoint(async (client) => {
      kept = client;
      await client.query().catch(() => {});
    });
    assert.deepEqual(watched.failures, []);
    assert.throws(() => kept?.query(), { message: /its savepoint has ended/ });
  });

  it("keeps the handle of a savepoint that succeeded usable until the transaction ends", async () => {
    const watched = state();
    const inner = { query: () => Promise.resolve("row") };
    const outer = { savepoint: (work: (client: typeof inner) => typeof inner) => Promise.resolve(work(inner)) };
    const kept = await guard(outer, watched).savepoint((client) => client);
    assert.equal(await kept.query(), "row");
    watched.refusal = "It is over";
    assert.throws(() => kept.query(), { message: "It is over" });
  });
});
