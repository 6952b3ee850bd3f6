import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import type { Pool } from "pg";
import type { TransactionSql } from "postgres3";
import { attributed, createOutbox, event, fire, type Outbox, receiver } from "../../../mod.ts";
import { openLibsqlFile, openLibsqlMemory } from "../../suite/outbox/open_libsql.ts";
import type { OpenDatabase } from "../../suite/storage/harness.ts";
import { openBuiltinSqlite } from "../../suite/storage/open_builtin_sqlite.ts";
import { bunSql, openPostgres, pg, postgresJs } from "../../suite/storage/open_postgres.ts";
import { postgresUrls } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { thisRuntime } from "../../support/processes.ts";

const Imported = event<number>("row.imported");
const failure = new Error("failed on purpose");
const { url } = postgresUrls()[0]!;

joiningOn("pg", "pg", () => openPostgres(url, pg));
for (const version of Object.keys(postgresJsVersions) as (keyof typeof postgresJsVersions)[]) {
  joiningOn(version, "template", () => openPostgres(url, (url) => postgresJs(url, { version })));
}
if (thisRuntime === "bun") joiningOn("Bun.sql", "template", () => openPostgres(url, bunSql));
joiningOn("a libSQL file", "sqlite", openLibsqlFile);
joiningOn("libSQL in memory", "sqlite", openLibsqlMemory);
joiningOn("built-in SQLite", "sqlite", openBuiltinSqlite);

function joiningOn(name: string, kind: "pg" | "template" | "sqlite", open: () => Promise<OpenDatabase>): void {
  describe(`joining on ${name}`, () => {
    let db: OpenDatabase, outbox: Outbox, notified: number[], delivered: number[];
    before(async () => {
      db = await open();
      await db.storage.migrate();
      await db.query(`create table ${db.table("notes")} (note text)`);
      const receivers = [
        receiver(Imported, "notify", (id) => void notified.push(id), { mode: "on-commit" }),
        receiver(Imported, "eager", async (id, ctx) => {
          await ctx.transaction();
          delivered.push(id);
        }, { eager: true }),
      ];
      outbox = createOutbox({ storage: db.storage, receivers, settings: { warnOutsideTransaction: false } });
    });
    beforeEach(async () => {
      [notified, delivered] = [[], []];
      await db.clear();
    });
    after(async () => {
      await outbox.close();
      await db[Symbol.asyncDispose]();
    });

    const assertCommitted = async (ids: number[]) => {
      const stored = (await db.storage.findEvents({})).map(({ payload }) => Number(payload));
      assert.deepEqual([stored.sort(), notified.sort(), delivered.sort()], [ids, ids, ids]);
    };

    it("fires into the outbox before, between and after the attempts of a retry loop", async () => {
      await outbox.joining(async (join) => {
        await fire(outbox, Imported(1));
        for (const id of [0, 3]) {
          await db.begin(async (trx) => {
            await fire(join(trx), Imported(id));
            await assert.rejects(fire(outbox, Imported(0)), /joined transaction is open/);
            if (id === 0) throw failure;
          }).catch(() => fire(outbox, Imported(2)));
        }
        await Promise.all([4, 5].map((id) => fire(outbox, Imported(id))));
      });
      await assertCommitted([1, 2, 3, 4, 5]);
    });

    it("fires into the outbox from the task that joined, once its transaction has ended", async () => {
      await outbox.joining(async (join) => {
        const ended = Promise.withResolvers<void>();
        let later: Promise<unknown> | undefined;
        await db.begin(async (trx) => {
          await fire(join(trx), Imported(1));
          later = ended.promise.then(() => fire(outbox, Imported(2)));
        });
        ended.resolve();
        await later;
      });
      await assertCommitted([1, 2]);
    });

    it("runs receivers for what committed before the callback threw", async () => {
      const joined = outbox.joining(async (join) => {
        await db.begin((trx) => fire(join(trx), Imported(1)));
        await fire(outbox, Imported(2));
        await db.begin((trx) => fire(join(trx), Imported(3)).then(() => Promise.reject(failure)));
      });
      await assert.rejects(joined, failure);
      await assertCommitted([1, 2]);
    });

    it("does not carry a block's attribution past a join inside it", async () => {
      await outbox.joining((join) =>
        db.begin(async (trx) => {
          await attributed({ actor: "ann" }, () => fire(join(trx), Imported(1)));
          await fire(join(trx), Imported(2));
        })
      );
      const events = await db.storage.findEvents({});
      assert.deepEqual(events.map(({ payload, actor }) => `${payload} ${actor}`).sort(), ["1 ann", "2 null"]);
    });

    it("accepts transaction keywords in names, literals, comments and bodies", async () => {
      const texts = [
        `select 1 as "a; commit; b", 'a; end; b' -- ; rollback`,
        "select case when true then 1\nend;",
        ...kind === "sqlite" ? ["select 1 as [a; end; b], 2 as `a; end; c`", "select /* /* */ '*/; end; '"] : [
          "select E'it\\'s; end; over'",
          "select $é$; end; $é$",
          "/* a /* b */ commit; end; */ select 1",
          "do $$ begin perform 1; end; $$",
          `create or replace function ${db.table("f")}() returns int begin atomic select 1; end`,
        ],
      ];
      const runAll = async (trx: unknown) => {
        for (const text of texts) await db.execute(trx, text);
      };
      await outbox.joining((join) => db.begin((trx) => fire(join(trx), Imported(1)).then(() => runAll(trx))));
      await outbox.transaction((tx) => fire(tx, Imported(2)).then(() => runAll(tx.client)));
      await assertCommitted([1, 2]);
    });

    if (kind === "sqlite") return;

    it("fires into the outbox while another task's transaction is open", async () => {
      await outbox.joining(async (join) => {
        const [opened, fired] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
        const other = db.begin(async (trx) => {
          await fire(join(trx), Imported(1));
          opened.resolve();
          await fired.promise;
        });
        await opened.promise;
        await fire(outbox, Imported(2)).finally(fired.resolve);
        await other;
      });
      await assertCommitted([1, 2]);
    });

    for (const restart of ["commit; begin", "commit and chain", "rollback; start transaction", "rollback and chain"]) {
      it(`separates batches with "${restart}"`, async () => {
        await outbox.joining((join) =>
          db.begin(async (trx) => {
            await fire(join(trx), Imported(1));
            await db.execute(trx, restart);
            await db.execute(trx, `insert into ${db.table("notes")} values ('second')`);
            await fire(join(trx), Imported(2));
          })
        );
        await assertCommitted(restart.startsWith("rollback") ? [2] : [1, 2]);
      });
    }

    if (kind === "template") {
      it("accepts fragments that are transaction keywords", async () => {
        await outbox.joining((join) =>
          db.begin(async (client) => {
            const trx = client as TransactionSql;
            await fire(join(trx), Imported(1));
            for (const text of ["begin", "begin desc", "commit", "rollback, begin"]) {
              const rows = await trx`select case when true then begin ${trx.unsafe("end")} as n
                from (values (7, 8, 9)) shifts (begin, commit, rollback) order by ${trx.unsafe(text)}, ${trx`begin`}`;
              assert.equal(rows[0]!.n, 7);
            }
          })
        );
        await assertCommitted([1]);
      });
      return;
    }

    /** Runs comma-separated steps. Those that start with "other" use a second connection. */
    async function run(script: string): Promise<void> {
      const pool = db.client as Pool;
      const clients = [await pool.connect(), await pool.connect()];
      let id = 0;
      await outbox.joining(async (join) => {
        for (const text of script.split(", ")) {
          const step = text.replace("other ", "");
          const client = clients[step === text ? 0 : 1]!;
          if (step === "throw") throw failure;
          if (step.startsWith("fire")) await fire(step === "fire" ? join(client) : outbox, Imported(++id));
          else if (step === "error") await assert.rejects(client.query("select 1 / 0"), /division by zero/);
          else await client.query(step === "write" ? `insert into ${db.table("notes")} values ('a')` : step);
        }
      }).finally(() => clients.forEach((client) => client.release(true)));
    }

    const accepted = {
      "begin, fire, write, rollback, rollback, begin, fire, commit": [2],
      "begin, fire, commit, commit": [1],
      "begin, fire, error, fire outside, rollback, fire outside": [2, 3],
      "begin, fire, other begin, other fire, other commit, commit, fire outside": [1, 2, 3],
    };
    for (const [script, committed] of Object.entries(accepted)) {
      it(`accepts "${script}"`, async () => {
        await run(script);
        await assertCommitted(committed);
      });
    }

    it("still sees its open transaction after a nested call has joined another", async () => {
      await outbox.joining((join) =>
        db.begin(async (outer) => {
          await fire(join(outer), Imported(1));
          const client = await (db.client as Pool).connect();
          await outbox.joining(async (join) => {
            await client.query("begin");
            await fire(join(client), Imported(2));
            await client.query("commit");
            await assert.rejects(fire(outbox, Imported(0)), /joined transaction is open/);
          }).finally(() => client.release());
        })
      );
      await assertCommitted([1, 2]);
    });

    const rejected = {
      "begin, fire, other begin, other fire, other commit, fire outside": /joined transaction is open/,
      "begin, savepoint s, fire, rollback to s, fire outside": /joined transaction is open/,
      "begin, fire, begin, write, commit": /Cannot run "begin" in a joined transaction/,
      "begin, fire, begin; commit, throw": /TransactionEndedEarly/,
      "begin, fire, begin; commit, error, commit": /TransactionEndedEarly/,
      "begin, fire, begin; rollback, throw": /^Error: failed on purpose/,
      "begin, fire, error, commit": /a statement in it had failed/,
      "begin, fire, commit, error, throw": /^Error: failed on purpose/,
    };
    for (const [script, error] of Object.entries(rejected)) {
      it(`rejects "${script}"`, () => assert.rejects(run(script), error));
    }
  });
}
