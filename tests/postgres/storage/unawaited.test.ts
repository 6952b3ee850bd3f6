import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import type { TransactionSql } from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { anEvent } from "../../suite/storage/samples.ts";
import { postgresUrls, type TemporaryFile, temporaryFile } from "../../support/databases.ts";
import { postgresJsDrivers, postgresJsVersions } from "../../support/postgresjs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { drivers, GivenSchema } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

function sqlFile(text: string): TemporaryFile {
  const file = temporaryFile("statement.sql");
  writeFileSync(file.path, text);
  return file;
}

for (const { version, url } of postgresUrls()) {
  for (const driver of drivers) {
    describe(`an unawaited statement, Postgres ${version}, ${driver}`, () => {
      for (const awaited of [false, true]) {
        it(`undoes everything when it fails, ${awaited ? "swallowed" : "after the work has returned"}`, async () => {
          await using given = await GivenSchema.migrated(url, driver);
          await assert.rejects(
            given.storage.transaction(async ({ client }) => {
              await given.note(client, "work");
              const failing = given.say(client, "select 1 from no_such_table").catch(() => {});
              if (awaited) await failing;
            }),
            /"no_such_table" does not exist|a statement in it had failed/,
          );
          assert.deepEqual(await given.notes(), []);
        });
      }

      it("rolls back everything if it is the library's own", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        const event = anEvent();
        await assert.rejects(
          given.storage.transaction(async (tx) => {
            await given.note(tx.client, "work");
            await given.storage.append(tx, [event], []);
            given.storage.append(tx, [event], []).catch(() => {});
          }),
          /unique constraint "events_pkey"|a statement in it had failed/,
        );
        assert.deepEqual(await given.notes(), []);
      });

      it("is in the transaction when it succeeds", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        await given.storage.transaction(({ client }) => Promise.resolve(void given.note(client, "work")));
        assert.deepEqual(await given.notes(), ["work"]);
      });
    });
  }

  for (const driver of postgresJsDrivers) {
    describe(`a query that never ran, Postgres ${version}, ${driver}`, () => {
      const write = async (work: (sql: TransactionSql, table: string) => unknown): Promise<unknown[]> => {
        await using given = await GivenSchema.migrated(url, driver);
        const table = given.table("notes");
        const committing = given.storage.transaction(async ({ client }) => {
          await given.note(client, "order");
          await work(client as TransactionSql, table);
        });
        const refused = await committing.then(() => [], (error) => [String(error)]);
        return [...refused, ...await given.notes()];
      };

      it("prevents the commit if it is a write", async () => {
        const refusal = 'TypeError: Cannot commit: "insert into" has not run, since nobody awaited it';
        assert.deepEqual(await write((sql, table) => void sql`insert into ${sql.unsafe(table)} values ('lost')`), [
          refusal,
        ]);
        assert.deepEqual(
          await write((sql, table) => sql.savepoint((inner) => void inner`insert into ${inner.unsafe(table)}`)),
          [refusal],
        );
        assert.deepEqual(
          await write((sql, table) => void sql`with w as (select 1) insert into ${sql.unsafe(table)} select 'lost'`),
          [refusal],
        );
      });

      for (const start of ["-- audit\n", "/* a /* nested */ comment */", "select ';';"]) {
        it(`prevents the commit if a write follows ${JSON.stringify(start)}`, async () => {
          assert.deepEqual(await write((sql) => void sql.unsafe(`${start} delete from notes`)), [
            'TypeError: Cannot commit: "delete from notes" has not run, since nobody awaited it',
          ]);
        });
      }

      it("allows the commit if only a string or a comment names a write", async () => {
        const read = (sql: TransactionSql) => void sql`with w as (select 'delete from a') /* update b */ select from w`;
        assert.deepEqual(await write(read), ["order"]);
      });

      it("allows the commit if it is a fragment, was returned or is read-only", async () => {
        const part = (sql: TransactionSql, table: string) =>
          sql`insert into ${sql.unsafe(table)} values ('part') returning 1`;
        assert.deepEqual(
          await write(async (sql, table) => void await sql`with w as (${part(sql, table)}) select from w`),
          ["order", "part"],
        );
        assert.deepEqual(await write((sql, table) => part(sql, table)), ["order", "part"]);
        const unused = [
          (sql: TransactionSql) => sql`select 1`,
          (sql: TransactionSql) => sql`deleted_at is null`,
          (sql: TransactionSql) => sql`with next as (select 1 for no key update) select from next`,
          (sql: TransactionSql) => sql`update set note = excluded.note`,
        ];
        for (const each of unused) assert.deepEqual(await write((sql) => void each(sql)), ["order"]);
      });
    });

    describe(`a postgres.js transaction, Postgres ${version}, ${driver}`, () => {
      async function sentBy(work: (sql: TransactionSql) => Promise<unknown>): Promise<number> {
        await using given = await GivenSchema.migrated(url, driver);
        let sent = 0;
        const sql = postgresJsVersions[driver](url, {
          max: 1,
          fetch_types: false,
          onnotice() {},
          debug: () => void sent++,
        });
        try {
          const storage = backendOf(postgresStorage(sql, { schema: given.place.schema }));
          await storage.transaction(({ client }) => work(client));
          return sent;
        } finally {
          await sql.end();
        }
      }

      it("sends no extra statement when everything was awaited", async () => {
        assert.equal(await sentBy((sql) => sql`select 1`), 3);
      });

      it("sends no extra statement for a fragment", async () => {
        assert.equal(await sentBy((sql) => sql`select ${sql`1`}`), 3);
      });

      it("sends no extra statement for an unawaited query", async () => {
        const sent = await sentBy((sql) => Promise.resolve(void sql`select 1`.catch(() => {})));
        assert.equal(sent, 3);
      });

      const commits = async (
        work: (given: GivenSchema, sql: TransactionSql) => Promise<unknown>,
        open = GivenSchema.migrated,
      ): Promise<unknown[]> => {
        await using given = await open(url, driver);
        await assert.rejects(
          given.storage.transaction(async ({ client }) => {
            await given.note(client, "work");
            await work(given, client as TransactionSql);
          }),
          /division by zero|current transaction is aborted|a statement in it had failed/,
        );
        return await given.notes();
      };

      it("sends no extra statement for an awaited file query", async () => {
        await using file = sqlFile("select 1");
        assert.equal(await sentBy((sql) => Promise.resolve(void sql.file(file.path).catch(() => {}))), 3);
      });

      it("does not send a file query that was never started", async () => {
        await using file = sqlFile("select 1");
        assert.equal(await sentBy((sql) => Promise.resolve(void sql.file(file.path))), 2);
      });

      it("commits an unawaited file query", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        await using file = sqlFile(`insert into ${given.table("notes")} values ('of a file')`);
        await given.storage.transaction(({ client }) =>
          Promise.resolve(void (client as TransactionSql).file(file.path).catch(() => {}))
        );
        assert.deepEqual(await given.notes(), ["of a file"]);
      });

      it("does not commit when an unawaited file query fails", async () => {
        await using file = sqlFile("select 1 / 0");
        const notes = await commits((_given, sql) => Promise.resolve(void sql.file(file.path).catch(() => {})));
        assert.deepEqual(notes, []);
      });

      for (const when of ["before it has begun", "with rows that nobody takes", "while it waits for rows"]) {
        it(`a cursor does not outlive its transaction, nor keep it from committing, ${when}`, async () => {
          await using given = await GivenSchema.migrated(url, driver);
          let iterator: AsyncIterator<unknown> | undefined;
          let asked: Promise<unknown> | undefined;
          await given.storage.transaction(async ({ client }) => {
            await given.note(client, "work");
            const rows = (client as TransactionSql)`select generate_series(1, 100) n`.cursor(10);
            iterator = rows[Symbol.asyncIterator]();
            if (when === "with rows that nobody takes") await iterator.next();
            if (when === "while it waits for rows") asked = iterator.next();
          });
          await asked;
          assert.deepEqual(await given.notes(), ["work"]);
          await assert.rejects(Promise.resolve(iterator!.next()), /Cannot use this transaction: it has ended/);
          await given.storage.transaction(({ client }) => given.note(client, "later"));
        });
      }

      it("a cursor yields all rows and allows an early exit", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        const seen = await given.storage.transaction(async ({ client }) => {
          const sql = client as TransactionSql;
          const counts: number[] = [];
          for await (const rows of sql`select generate_series(1, 25) n`.cursor(10)) counts.push(rows.length);
          for await (const rows of sql`select generate_series(1, 25) n`.cursor(7)) {
            counts.push(rows.length);
            break;
          }
          await given.note(client, "work");
          return counts;
        });
        assert.deepEqual(seen, [10, 10, 5, 7]);
        assert.deepEqual(await given.notes(), ["work"]);
      });

      it("does not commit when a savepoint rollback also undid a concurrent one", async () => {
        const savepoints = (sql: TransactionSql) =>
          Promise.allSettled([1, 0, 1].map((by) => sql.savepoint((inner) => inner`select 1 / ${by}::int`)));
        const notes = await commits((_given, sql) => savepoints(sql).then(() => sql`select 1`.catch(() => {})));
        assert.deepEqual(notes, []);
      });

      it("does not commit when a statement fails after its savepoint", async () => {
        const notes = await commits(async (_given, sql) => {
          let late: Promise<unknown> | undefined;
          await sql.savepoint((inner) => {
            late = inner`select 1 / 0`.catch(() => {});
            return Promise.resolve();
          });
          await late;
        });
        assert.deepEqual(notes, []);
      });

      it("does not commit when a stream fails after its query resolved", async () => {
        const notes = await commits(async (given, sql) => {
          const rows = await sql.unsafe(`copy ${given.table("notes")} from stdin`).writable();
          rows.on("error", () => {});
          rows.end("one\ttoo many\n");
          const broken = `select 1 from pg_stat_activity
            where datname = current_database() and state like '%(aborted)' and query like 'copy %'`;
          await waitFor(async () => (await given.query(broken)).length > 0, { what: "the copy to fail" });
        }, GivenSchema.isolated);
        assert.deepEqual(notes, []);
      });

      it("does not commit a copy that failed after the work has returned", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        await assert.rejects(
          given.storage.transaction(async ({ client }) => {
            await given.note(client, "work");
            const sql = client as TransactionSql;
            const rows = await sql.unsafe(`copy ${given.table("notes")} from stdin`).writable();
            rows.on("error", () => {});
            rows.end("one\ttoo many\n");
          }),
          /COPY_IN_PROGRESS|a statement in it had failed/,
        );
        assert.deepEqual(await given.notes(), []);
      });
    });
  }
}
