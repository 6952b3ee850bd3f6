/**
 * Finds the owed deliveries of an event key.
 *
 * Only events store the key, and the migrations do not index it, because every fire would pay for that. So the search
 * looks up the event of each owed delivery. An application with many can add the index `events_key`, and the search
 * then starts at the key's events.
 */
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { text } from "../../storage/sql/columns.ts";
import type { Dialect } from "../../storage/sql/dialect.ts";
import type { List } from "../../storage/sql/backend_queries/query.ts";
import type { Reader } from "../../storage/sql/reader.ts";
import { raw, type Sql, sql, when } from "../../storage/sql/template.ts";

const log = logger(["storage"]);

/** With more rows than this to read, a search is slow enough to notice in a request. */
const MANY_ROWS = 10_000;

/** Reading this many events costs less than counting the owed deliveries to compare. */
const FEW_EVENTS = 100;

/** A row source of `delivery`. */
export interface KeyCandidates {
  readonly source: Sql;
  /** Whether it also has the key's deliveries that have ended. */
  readonly includesEnded: boolean;
}

/**
 * Returns candidates that include all of a key's owed deliveries to these receivers, and may include others. With the index, it starts from the smaller side, so that it does not read a key's long history to
 * find a few owed deliveries.
 */
export async function candidatesOfKey(
  reader: Reader,
  db: Dialect,
  key: string,
  receiverKeys: List | undefined,
): Promise<KeyCandidates> {
  const isOfReceivers = when(receiverKeys, (keys) => db.isOneOf("delivery.receiver_key", keys));
  const selectOwed = db.perReceiver("owed", (source) => sql`select delivery.* from ${source} and ${isOfReceivers}`);
  const owed = sql`(${selectOwed}) delivery where true`;
  const eventsOfKey = db.keyIndex.entries(key);

  const [choice] = await reader.rows({
    sql: (columns) => sql`select ${columns}`,
    columns: {
      search: text<"by key" | "owed" | "owed, needs the index">(sql`case
        when ${db.keyIndex.exists} then case
          when ${countUpTo(FEW_EVENTS, eventsOfKey)} < ${FEW_EVENTS} then 'by key'
          when ${countUpTo(MANY_ROWS, eventsOfKey)} < ${countUpTo(MANY_ROWS, owed)} then 'by key'
          else 'owed'
        end
        when ${countUpTo(MANY_ROWS + 1, owed)} > ${MANY_ROWS} then 'owed, needs the index'
        else 'owed'
      end`),
    },
  });
  if (choice!.search === "by key") {
    return { source: db.search({ by: "key", key }, raw("true")).source, includesEnded: true };
  }
  if (choice!.search === "owed, needs the index") {
    warnOnce(db, "key index", null, () => {
      log.warn("cancelling by key reads over {count} owed deliveries; to make it fast, run: {statement}", {
        count: MANY_ROWS,
        statement: db.keyIndex.create,
      });
    });
  }
  return { source: owed, includesEnded: false };
}

function countUpTo(limit: number, source: Sql): Sql {
  return sql`(select count(*) from (select 1 from ${source} limit ${limit}) counted)`;
}
