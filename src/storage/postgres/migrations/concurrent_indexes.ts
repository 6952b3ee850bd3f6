import { realSleep } from "../../../util/clock.ts";
import { logger } from "../../../util/log.ts";
import type { Migration } from "../../storage.ts";
import type { Parameter, Row } from "../drivers/client.ts";
import { codeOf } from "../drivers/errors.ts";
import { quoted } from "../identifiers.ts";

const log = logger(["storage", "postgres"]);

/** A smaller table is indexed in a moment. A concurrent build would have to wait for every older transaction. */
const LARGE_TABLE_BYTES = 16 * 1024 * 1024;
const POLL_MS = 250;
const DEADLOCK = "40P01";

/** $1 table, $2 index. Other roles' rows in the progress view hide their table, so it is taken from their locks. */
const STATE = `
select case
  when i.indisvalid then 'ready'
  when exists (
    select from pg_stat_progress_create_index p join pg_locks l using (pid)
    where p.datname = current_database() and l.relation = to_regclass($1::text)) then 'building'
  when not i.indisvalid then 'interrupted'
  when pg_relation_size(to_regclass($1::text)) >= ${LARGE_TABLE_BYTES} then 'missing'
  else 'ready' end
from (select) one left join pg_index i on i.indexrelid = to_regclass($2::text)`;

/**
 * Builds a pending migration's `if not exists` indexes of a large `deliveries` table without blocking writes. The
 * migration then skips them. Safe to interrupt, and to run in several processes.
 *
 * @param run runs a statement outside any transaction
 */
export async function buildIndexesConcurrently(
  run: (text: string, parameters: readonly Parameter[]) => Promise<readonly Row[]>,
  schema: string,
  { sql }: Migration,
): Promise<void> {
  const table = `${quoted(schema)}.deliveries`;
  const indexes = sql.replaceAll(table, "deliveries").matchAll(
    /create index if not exists (\w+) on deliveries\b([^;]+);/g,
  );
  for (const [, name, definition] of indexes) {
    const index = `${quoted(schema)}.${name}`;
    for (let isFirst = true;; isFirst = false) {
      const state = (await run(STATE, [table, index]))[0]![0];
      if (state === "ready") break;
      if (isFirst) log.info("building index {name} concurrently; this waits for older transactions to end", { name });
      try {
        if (state === "building") await realSleep(POLL_MS * (1 + Math.random()));
        else if (state === "interrupted") await run(`drop index concurrently if exists ${index}`, []);
        else await run(`create index concurrently if not exists ${name} on ${table}${definition}`, []);
      } catch (error) {
        // Two builds that start together wait for each other.
        if (codeOf(error) !== DEADLOCK) throw error;
        await realSleep(POLL_MS * (1 + Math.random()));
      }
    }
  }
}
