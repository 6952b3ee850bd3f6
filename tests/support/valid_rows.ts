import type { TransactionSql } from "postgres3";

/** Conditions that make a row invalid, by table. The Postgres tables have no CHECK constraints. */
const BROKEN = {
  events: `delete_when not in ('succeeded', 'settled') or retention_seconds is not null and delete_when is not null`,
  deliveries: `status not in ('pending', 'failed', 'dead', 'orphaned', 'cancelled')
    or (completed_at is null) <> (status in ('pending', 'failed'))`,
  inbox: `status not in ('pending', 'claimed', 'parked', 'processed', 'stale', 'ignored', 'dead', 'discarded')`,
} as const;

/**
 * Validates every row that a test left. Uses one round trip, because thousands of tests call it.
 *
 * @throws {Error} naming the first invalid row
 */
export async function assertValidRows(tx: TransactionSql, schema: string): Promise<void> {
  const looks = Object.entries(BROKEN).map(([table, isBroken]) => `
    if to_regclass('${schema}.${table}') is not null then
      select to_jsonb(b)::text into broken from ${schema}.${table} b where ${isBroken} limit 1;
      if broken is not null then raise 'A row of ${table} breaks a rule of its table: %', broken; end if;
    end if;`);
  await tx.unsafe(`do $$ declare broken text; begin ${looks.join("")} end $$`);
}
