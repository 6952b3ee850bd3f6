import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type Client, createClient, type InArgs } from "@libsql/client";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Statements, statementsOf } from "../../../src/storage/postgres/statements/statements.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { namesOf } from "../../../src/storage/sqlite/identifiers.ts";
import { statementsFor } from "../../../src/storage/sqlite/statements/statements.ts";
import { type FreshSchema, freshSchema, postgresUrls, temporaryFile } from "../../support/databases.ts";
import { sentToLibsql } from "../../support/sent_statements.ts";

type Values = (string | number | null)[];

for (const { version, url } of postgresUrls()) {
  describe(`an inbox of 100,000 processed messages, Postgres ${version}`, () => {
    let place: FreshSchema;
    let statements: Statements;

    before(async () => {
      place = await freshSchema(url);
      await postgresStorage(place.sql, { schema: place.schema }).migrate();
      statements = statementsOf(place.schema);
      const { schema, sql } = place;
      const rows = (count: number, status: string, completed: string, from: number) => `
        insert into ${schema}.inbox (consumer, message_id, received_at, available_at, completed_at, max_attempts, status)
        select 'billing', (n + ${from})::text, now(), now(), ${completed}, 5, '${status}' from generate_series(1, ${count}) n`;
      await sql.unsafe(`${rows(100_000, "processed", "now()", 0)}; ${rows(500, "parked", "null", 1_000_000)};
        analyze ${schema}.inbox`);
    });
    after(() => place[Symbol.asyncDispose]());

    /** The indexes that are read, and the tables that are read without one. */
    async function readsOf(text: string, values: Values): Promise<string[]> {
      const rows = await place.sql.unsafe(`explain ${text}`, values);
      const lines = rows.map((row) => String(row["QUERY PLAN"]));
      return [
        ...new Set(lines.flatMap((line) => {
          const [, index] = /using (\w+) on|Index Scan on (\w+)/.exec(line) ?? [];
          const [, table] = /Seq Scan on (\w+)/.exec(line) ?? [];
          return index ? [index] : table ? [`all of ${table}`] : [];
        })),
      ].sort();
    }

    it("claim and next-due queries read only owed rows", async () => {
      const claim = await readsOf(statements.claimMessages.text, ["billing", "w", 10, "60000", "false", null, "[]"]);
      assert.ok(claim.includes("inbox_owed") && !claim.some((read) => read.startsWith("all of")), claim.join(" "));
      assert.deepEqual(await readsOf(statements.nextMessage.text, ["billing", null]), ["inbox_owed"]);
    });

    it("settling looks up by id and pruning by settlement time", async () => {
      const fence = ["1", "w", "2026-01-01T00:00:00Z"];
      const settle = [...fence, "processed", 1, null, null, null, null, null, null];
      assert.deepEqual(await readsOf(statements.settleMessage.text, settle), ["inbox_pkey"]);
      assert.deepEqual(await readsOf(statements.openMessage.text, [...fence, "1000"]), ["inbox_pkey"]);
      const sweep = await readsOf(statements.pruneMessages.text, ["billing", "3600000", 100, null]);
      assert.ok(sweep.includes("inbox_completed"), sweep.join(" "));
    });

    it("an idle consumer reads neither its parked and dead rows nor other consumers' rows", async () => {
      await place.sql.unsafe(`
        insert into ${place.schema}.inbox (consumer, message_id, received_at, available_at, completed_at, max_attempts, status)
        select 'idle', status || n, now(), now() + interval '1 day', completed_at, 5, status
        from generate_series(1, 10000) n, (values ('parked', null), ('dead', now())) kinds(status, completed_at);
        analyze ${place.schema}.inbox`);
      const polls: [string, Values][] = [
        [statements.nextMessage.text, ["idle", null]],
        [statements.claimMessages.text, ["idle", "w", 10, "60000", "false", null, "[]"]],
        [statements.pruneMessages.text, ["idle", "0", 5000, null]],
      ];
      for (const [text, values] of polls) {
        const [row] = await place.sql.unsafe(`explain (analyze, buffers, format json) ${text}`, values);
        const [{ Plan: plan }] = row!["QUERY PLAN"];
        assert.ok(plan["Shared Hit Blocks"] + plan["Shared Read Blocks"] < 30, JSON.stringify(plan));
      }
    });
  });
}

describe("an inbox on libSQL", () => {
  it("each statement reads through an index", async () => {
    await using file = temporaryFile();
    const client: Client = createClient({ url: file.url });
    const storage = libsqlStorage(client);
    await storage.migrate();
    const rows = (count: number, status: string, completed: string, from: number) => `
      insert into owed_inbox (consumer, message_id, received_at, available_at, completed_at, max_attempts, status)
      with recursive n(n) as (select 1 union all select n + 1 from n where n < ${count})
      select 'billing', n + ${from}, 1, 1, ${completed}, 5, '${status}' from n`;
    await client.executeMultiple(`${rows(5_000, "processed", "n", 0)}; ${rows(50, "parked", "null", 100_000)}`);
    const sql = statementsFor(namesOf("owed_"));
    const fence = [1n, "w", 1n];
    const fences = '[[1, 1, "w"]]';
    const [settle] = sql.settleMessage("1", "w", 1n, "processed");
    const [gaps] = await sentToLibsql(client, ({ inbox }) => inbox.gaps({ limit: 10 }));
    const targets: Record<string, [text: string, args: InArgs, index: RegExp]> = {
      due: [sql.dueMessages, ["billing", null, 10n, "[]"], /INDEX owed_inbox_owed/],
      claim: [sql.claimMessages, ["billing", null, 10n, "w", 1n, 0n, "[]"], /INDEX owed_inbox_owed/],
      open: [sql.openMessage, fence, /PRIMARY KEY/],
      settle: [settle!, ["1", "w", 1n, "processed", 1n, ...Array(6).fill(null)], /PRIMARY KEY/],
      renew: [sql.renewMessages, [fences, 1n, null], /PRIMARY KEY/],
      held: [sql.heldMessages, [fences], /PRIMARY KEY/],
      next: [sql.nextMessage, ["billing", null], /INDEX owed_inbox_owed \(consumer=\? AND available_at</],
      prune: [
        sql.pruneMessages,
        ["billing", 1n, 10n, null],
        /INDEX owed_inbox_completed \(consumer=\? AND completed_at/,
      ],
      outrank: [sql.outrankMessage, ["billing", "1", null], /INDEX sqlite_autoindex_owed_inbox/],
      gaps: [gaps!.text, gaps!.values, /INDEX owed_inbox_owed/],
    };
    for (const statistics of ["without", "with"]) {
      if (statistics === "with") await client.execute("analyze");
      for (const [name, [text, args, index]] of Object.entries(targets)) {
        const plan = await client.execute({ sql: `explain query plan ${text}`, args });
        const steps = plan.rows.map((row) => String(row.detail));
        assert.ok(steps.some((step) => index.test(step)), `${name}, ${statistics} statistics:\n${steps.join("\n")}`);
        assert.ok(!steps.some((step) => /^SCAN (owed_inbox|d)$/.test(step)), `${name}:\n${steps.join("\n")}`);
      }
    }
    await storage.close();
    client.close();
  });
});
