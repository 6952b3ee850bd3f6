import { realSleep } from "../../../util/clock.ts";
import { logger } from "../../../util/log.ts";
import type { Migration } from "../../storage.ts";
import type { Parameter, Row } from "../drivers/client.ts";
import { codeOf } from "../drivers/errors.ts";
import { quoted } from "../identifiers.ts";
import { owedCommand } from "../../../util/command_line.ts";

const log = logger(["storage", "postgres"]);

/** A smaller table is indexed in a moment. A concurrent build would have to wait for every older transaction. */
const LARGE_TABLE_BYTES = 16 * 1024 * 1024;
const POLL_MS = 250;
const DEADLOCK = "40P01";
/** SQLSTATEs `query_canceled` and `lock_not_available`. */
const CANCELLED: readonly unknown[] = ["57014", "55P03"];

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
 * $1 table. Returns a row if no other process is about to act, after a wait in which the last one's build has begun.
 * Two builds that start together deadlock when the first is nearly done. A session lock would not survive a pooler.
 */
const TAKE_TURN = `
select pg_sleep(${POLL_MS / 1000})::text where pg_try_advisory_xact_lock(hashtextextended($1::text, 7302))`;

/** An index of `deliveries` that a migration skips if it exists. */
export interface ConcurrentIndex {
  readonly name: string;
  /** The statement that builds it without blocking writes, on one line to be copied from a script. */
  readonly sql: string;
}

/** The migration's indexes that can be built beforehand. */
export function concurrentIndexesOf(schema: string, { sql }: Migration): ConcurrentIndex[] {
  const table = `${quoted(schema)}.deliveries`;
  const found = sql.replaceAll(table, "deliveries").matchAll(
    /create index if not exists (\w+) on deliveries\b([^;]+);/g,
  );
  return [...found].map(([, name, definition]) => ({
    name: name!,
    sql: `create index concurrently if not exists ${name} on ${table}${definition!.replaceAll(/\s*\n\s*/g, " ")}`,
  }));
}

/**
 * Builds a pending migration's indexes of a large `deliveries` table without blocking writes. Safe to interrupt, and to
 * run in several processes.
 *
 * @param run runs a statement outside any transaction
 */
export async function buildIndexesConcurrently(
  run: (text: string, parameters: readonly Parameter[]) => Promise<readonly Row[]>,
  schema: string,
  migration: Migration,
): Promise<void> {
  const table = `${quoted(schema)}.deliveries`;
  for (const { name, sql } of concurrentIndexesOf(schema, migration)) {
    const index = `${quoted(schema)}.${name}`;
    const readState = async (): Promise<unknown> => (await run(STATE, [table, index]))[0]![0];
    let state = await readState();
    if (state === "ready") continue;
    log.info("building index {name} concurrently; this waits for older transactions to end", { name });
    for (; state !== "ready"; state = await readState()) {
      // Read again, because a build that is about to commit looks interrupted.
      const isOurTurn = state !== "building" && (await run(TAKE_TURN, [table])).length > 0 &&
        await readState() === state;
      if (!isOurTurn) await realSleep(POLL_MS);
      else await run(state === "missing" ? sql : `drop index concurrently if exists ${index}`, []).catch(onError);
    }
  }

  function onError(cause: unknown): void {
    if (codeOf(cause) === DEADLOCK) return;
    if (!CANCELLED.includes(codeOf(cause))) throw cause;
    throw new Error(
      `Cannot migrate schema "${schema}": an index build was cancelled; ` +
        `run "${owedCommand("migrate")}" again, in a session without a statement_timeout or lock_timeout`,
      { cause },
    );
  }
}
