import assert from "node:assert/strict";
import { it } from "node:test";
import type { TransactionSql } from "postgres3";
import { createOutbox, event, fire } from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { routingQueries } from "../../../src/delivery/fetcher/routing_queries.ts";

const BACKLOG = 2000;
/** Long keys make their index deeper than the target's queue, and so less attractive to the planner. */
const keyOf = (id: number): string => `${"k".repeat(200)}-${id}`;

it("reads only the wanted keys of a backlog of unrouted events, although the table has no statistics", async () => {
  await using database = await freshSchema(postgresUrls().at(-1)!.url);
  const { sql, schema } = database;
  const storage = backendOf(postgresStorage(sql, { schema }));
  const Changed = event<number>("changed", { key: keyOf });
  await using producer = createOutbox({ storage, receivers: [], events: [Changed] });
  await storage.migrate();
  await sql.unsafe(`alter table ${schema}.deliveries set (autovacuum_enabled = off)`);
  await producer.transaction(async (tx) => {
    for (let id = 0; id < BACKLOG; id++) await fire(tx, Changed(id));
  });
  await storage.transaction(async (within) => {
    const rowsRead = async (): Promise<number> => {
      const [row] = await (within.client as TransactionSql).unsafe(
        `select seq_tup_read + idx_tup_fetch as rows_read
         from pg_stat_xact_user_tables
         where relid = '${schema}.deliveries'::regclass`,
      );
      return Number(row!.rows_read);
    };
    const before = await rowsRead();
    const search = { eventNames: ["changed"], ignoreBackoff: false, now: undefined, within };
    assert.equal(
      (await coreOf(producer, "route").storage.queries(routingQueries).ofKeys(
        search,
        [keyOf(1), keyOf(2)],
        String(BACKLOG),
      )).length,
      2,
    );
    assert.equal(await rowsRead() - before, 2);
  });
});
