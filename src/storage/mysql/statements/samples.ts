import type { QueueSample } from "../../samples.ts";
import type { Optional } from "../../sql/queries/query.ts";
import type { SampleQueries } from "../../sql/queries/samples.ts";
import type { MysqlQueries, MysqlSession, TextRow } from "../session.ts";
import { clock, columns, micros, raw, sql, type SqlText, when } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { jsonRows } from "./fragments.ts";
import { runningAmong } from "./running.ts";

/** When delivery `d` became due. */
const DUE_SINCE = raw("greatest(d.owed_since, coalesce(d.due_at, d.owed_since))");
/** Whether delivery `d` has not succeeded, as a range of the index `queue`. */
const IS_UNSUCCESSFUL = raw("d.phase in ('owed', 'dead', 'orphaned', 'cancelled')");
const NO_ROWS = { owed: 0, running: 0, failing: 0, scheduled: 0, future: 0, dead: 0, orphaned: 0, oldest: null };

/** Implements `SampleQueries`. */
export function sampleQueries(tables: MysqlTables): MysqlQueries<
  SampleQueries
> {
  const { events, deliveries, successes } = tables;
  const queued = sql`${deliveries} d force index (queue)`;

  /** The receivers that have rows in a phase, at one probe of the index each. */
  async function receiversIn(session: MysqlSession, phase: string, only: Optional<string>): Promise<string[]> {
    const rows = await session.query(sql`select ${columns("k.receiver_key")} from (
      select d.phase, d.receiver_key from ${queued} where d.phase = ${phase} and ${isOf(only)}
      group by d.phase, d.receiver_key) k`);
    return rows.map(([key]) => key!);
  }

  return {
    async sampleQueues(session, receiver, now) {
      const at = clock(now);
      const isLater = sql`coalesce(d.due_at > ${at}, false)`;
      const source = sql`${queued} where d.phase = 'owed' and ${isOf(receiver)}`;
      const owed = columns(
        "d.receiver_key",
        "'owed'",
        // Padded, so that the least text belongs to the oldest row.
        sql`min(if(${isLater}, null, concat_ws(' ', lpad(${DUE_SINCE}, 19, '0'), lpad(d.id, 19, '0'), d.event_id)))`,
        sql`sum(not ${isLater})`,
        sql`sum(${await runningAmong(session, tables, source, now)})`,
        "sum(d.status = 'failed')",
        sql`sum(${isLater})`,
        sql`sum(d.available_at > ${at})`,
      );
      const rows = await session.query(sql`select ${owed} from ${source} group by d.receiver_key
        union all select ${columns("d.receiver_key", "d.phase", "null", "count(*)")}, null, null, null, null
        from ${queued} where d.phase in ('dead', 'orphaned') and ${isOf(receiver)} group by d.phase, d.receiver_key`);
      const byReceiver = Map.groupBy(rows, ([key]) => key!);
      const keys = new Set([...byReceiver.keys(), ...await receiversIn(session, "cancelled", receiver)]);
      return jsonRows(
        [...keys].sort().map((key) =>
          Object.assign({ receiverKey: key, ...NO_ROWS }, ...byReceiver.get(key)?.map(countsOf) ?? [])
        ),
      );
    },

    async sampleOutcomes(session, receiver, sinceMs, widthMs, buckets) {
      const [since, width] = [micros(sinceMs), micros(widthMs)];
      const outcomes = (status: SqlText, at: SqlText, count: number, latency: SqlText | 0, rows: SqlText): SqlText =>
        sql`select d.receiver_key, (${at} - ${since}) div ${width} as bucket, ${status} as outcome,
            sum(${count}) as n, sum(${latency}) as total, max(${latency}) as longest, max(${at}) as latest
          from ${rows} and ${at} >= ${since} and ${at} < ${since + width * BigInt(buckets)} group by 1, 2, 3`;
      // The index has a range for each receiver's successes in the period.
      const succeeded = sql`${queued} where d.phase = 'succeeded'
        and d.receiver_key in (${receiver ?? await receiversIn(session, "succeeded", null)})`;
      const other = sql`${queued} where ${IS_UNSUCCESSFUL} and ${isOf(receiver)} and d.status <> 'pending'`;
      const remembered = sql`${successes} d where ${isOf(receiver)}`;
      const selected = [
        "receiver_key",
        "outcome",
        "bucket",
        "n",
        "total div 1000",
        "longest div 1000",
        "latest div 1000",
      ];
      const rows = await session.query(sql`select ${columns(...selected)} from (
        ${outcomes(raw("d.phase"), raw("d.queue_at"), 1, sql`d.queue_at - ${DUE_SINCE}`, succeeded)}
        union all ${outcomes(raw("d.status"), raw("coalesce(d.completed_at, d.claimed_at)"), 1, 0, other)}
        union all ${outcomes(sql`${"succeeded"}`, raw("d.last_succeeded_at"), 0, 0, remembered)}) o`);
      return jsonRows(rows.map(([key, status, bucket, ...rest]) => [key, Number(bucket), status, ...rest.map(Number)]));
    },

    async sampleChain(session, size, correlationId, eventId) {
      const header = columns("e.id", "e.name", "e.key", "e.causation_id", "e.recorded_at div 1000");
      const chain = await session.query(sql`(select ${header} from ${events} e force index (correlation)
          where e.correlation_id = ${correlationId} order by e.id limit ${size})
        union select ${header} from ${events} e where e.id = ${eventId}`);
      const counts = await session.query(sql`select ${columns("d.event_id", "d.receiver_key", "d.status", "count(*)")}
        from ${deliveries} d force index (event) where d.event_id in (${chain.map(([id]) => id)})
        group by d.event_id, d.receiver_key, d.status order by d.receiver_key, d.status`);
      const byEvent = Map.groupBy(counts, ([id]) => id);
      return jsonRows(chain.map(([id, name, key, causationId, atMs]) => ({
        id,
        name,
        key,
        causationId,
        atMs: Number(atMs),
        deliveries: byEvent.get(id)?.map(([, receiver, status, count]) => [receiver, status, Number(count)]) ?? [],
      })));
    },

    async sampleActivity(session, size) {
      const lag = sql`(d.completed_at - ${DUE_SINCE}) div 1000`;
      const rows = await session.query(sql`select ${columns("d.receiver_key", "d.status", "d.owed_since div 1000", lag)}
        from ${deliveries} d force index (primary) order by d.id desc limit ${size}`);
      return jsonRows(rows.map(([receiver, status, ...times]) => [receiver, status, ...times.map(numberOrNull)]));
    },
  };
}

function isOf(receiver: Optional<string>): SqlText {
  return when(receiver, (key) => sql`d.receiver_key = ${key}`);
}

/** Decodes one phase of a receiver's queue. */
function countsOf([, phase, first, ...counts]: TextRow): Partial<Record<keyof QueueSample, unknown>> {
  const [owed, running, failing, scheduled, future] = counts.map(Number);
  if (phase !== "owed") return { [phase!]: owed };
  const [since, id, eventId] = first?.split(" ") ?? [];
  const oldest = first && { sinceMs: Number(BigInt(since!) / 1000n), eventId, deliveryId: String(BigInt(id!)) };
  return { owed, running, failing, scheduled, future, oldest };
}

/** Decodes a nullable number. */
function numberOrNull(column: string | null | undefined): number | null {
  return column === null ? null : Number(column);
}
