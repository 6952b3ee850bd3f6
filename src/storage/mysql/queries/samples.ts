/** The dashboard's reads. Errors are grouped by digest, because grouping by a long text may compare only its start. */
import type { ErrorCounts, QueueSample } from "../../samples.ts";
import type { Optional, SampleQueries } from "../../sql/queries.ts";
import { MESSAGE_EXAMPLES } from "../../sql/samples.ts";
import type { MysqlQueries, MysqlSession, TextRow } from "../session.ts";
import { clock, columns, micros, raw, sql, type SqlText, when } from "../sql.ts";
import type { MysqlTables } from "../tables.ts";
import { DUE_SINCE, IS_UNSUCCESSFUL, TARGET_GROUP } from "./delivery_log.ts";
import { jsonRows, numberOrNull } from "./json.ts";

const AT_MS = "coalesce(d.completed_at, d.available_at) div 1000";
const NO_ROWS = { owed: 0, running: 0, failing: 0, scheduled: 0, future: 0, dead: 0, orphaned: 0, oldest: null };

/** Implements `SampleQueries`. */
export function sampleQueries({ events, deliveries, successes, inbox, deadMessages }: MysqlTables): MysqlQueries<
  SampleQueries
> {
  const queued = sql`${deliveries} d force index (queue)`;
  const failures = (receiver: Optional<string>): SqlText =>
    sql`${queued} where d.phase in ('owed', 'dead', 'orphaned') and ${isOf(receiver)} and d.status <> 'pending'`;
  const failedMessages = sql`${inbox} d force index (queue) where d.phase = 'owed' and d.last_error is not null`;

  /** The receivers that have rows in a phase, at one probe of the index each. */
  async function receiversIn(session: MysqlSession, phase: string, only: Optional<string>): Promise<string[]> {
    const rows = await session.query(sql`select ${columns("k.receiver_key")} from (
      select d.phase, d.receiver_key from ${queued} where d.phase = ${phase} and ${isOf(only)}
      group by d.phase, d.receiver_key) k`);
    return rows.map(([key]) => key!);
  }

  return {
    sampleClock: (session, now) => session.query(sql`select ${columns(sql`${clock(now)} div 1000`)}`),

    async sampleQueues(session, receiver, now) {
      const at = clock(now);
      const isLater = sql`coalesce(d.due_at > ${at}, false)`;
      const owed = columns(
        "d.receiver_key",
        "'owed'",
        // Padded, so that the least text belongs to the oldest row.
        sql`min(if(${isLater}, null, concat_ws(' ', lpad(${DUE_SINCE}, 19, '0'), lpad(d.id, 19, '0'), d.event_id)))`,
        sql`sum(not ${isLater})`,
        sql`sum(d.leased_until > ${at})`,
        "sum(d.status = 'failed')",
        sql`sum(${isLater})`,
        sql`sum(d.available_at > ${at})`,
      );
      const rows = await session.query(sql`select ${owed} from ${queued}
        where d.phase = 'owed' and ${isOf(receiver)} group by d.receiver_key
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

    async sampleDeliveryErrors(session, receiver) {
      const group = ["d.receiver_key", "d.status", "any_value(d.last_error)", "any_value(d.target)"];
      return errorCounts(
        await session.query(sql`select ${columns(...group, ...tally(AT_MS, "d.id"))} from ${failures(receiver)}
          group by d.receiver_key, d.status, sha2(d.last_error, 256), ${TARGET_GROUP}`),
      );
    },

    async sampleMessageErrors(session) {
      const counts = (status: string, error: string, at: string, rows: SqlText): SqlText =>
        sql`select ${columns("d.consumer", sql`${status}`, `any_value(${error})`, "''", ...tally(at, "d.message_id"))}
          from ${rows} group by d.consumer, sha2(${raw(error)}, 256), d.id % ${MESSAGE_EXAMPLES}`;
      return errorCounts(
        await session.query(sql`${counts("dead", "d.error", "d.died_at div 1000", sql`${deadMessages} d`)}
          union all ${counts("failed", "d.last_error", "d.available_at div 1000", failedMessages)}`),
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

    async sampleHead(session, receiver, size, now) {
      const status = sql`if(d.leased_until > ${clock(now)}, 'claimed', d.status)`;
      return deliverySamples(
        await session.query(sql`select ${deliveryColumns(status)} from ${queued}
          where d.phase = 'owed' and d.receiver_key = ${receiver} order by d.queue_at, d.id limit ${size}`),
      );
    },

    async sampleBlockedKeys(session, receiver, size) {
      // Strips the target's digest from the order key.
      const rows = await session.query(sql`select ${columns("b.blocked", "d.event_id", "d.id")} from (
          select if(d.target_digest = '', d.order_key, left(d.order_key, char_length(d.order_key) - 65)) as blocked,
            min(d.id) as id
          from ${deliveries} d force index (ordered) where d.order_phase = 'blocking' and d.receiver_key = ${receiver}
          group by 1 order by 1 limit ${size}) b
        straight_join ${deliveries} d on d.id = b.id order by b.blocked`);
      return jsonRows(rows.map(([key, eventId, deliveryId]) => ({ key, eventId, deliveryId })));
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

    sampleFailures: async (session, receiver, size) =>
      deliverySamples(
        await session.query(sql`select ${deliveryColumns("d.status")} from (
            select d.id, row_number() over (partition by d.receiver_key, d.status order by d.id desc) as n
            from ${failures(receiver)}) f
          straight_join ${deliveries} d on d.id = f.id where f.n <= ${size}`),
      ),

    async sampleActivity(session, size) {
      const lag = sql`(d.completed_at - ${DUE_SINCE}) div 1000`;
      const rows = await session.query(sql`select ${columns("d.receiver_key", "d.status", "d.owed_since div 1000", lag)}
        from ${deliveries} d force index (primary) order by d.id desc limit ${size}`);
      return jsonRows(rows.map(([receiver, status, ...times]) => [receiver, status, ...times.map(numberOrNull)]));
    },

    async sampleMessages(session, size) {
      const newest = (status: string, at: string, error: string, rows: SqlText): SqlText =>
        sql`(select ${columns("d.consumer", "d.message_id", sql`${status}`, `${at} div 1000`, error)} from ${rows}
          order by d.id desc limit ${size})`;
      const rows = await session.query(sql`${newest("dead", "d.died_at", "d.error", sql`${deadMessages} d`)}
        union all ${newest("failed", "d.available_at", "d.last_error", failedMessages)}`);
      return jsonRows(
        rows.map(([consumer, messageId, status, at, error]) => ({
          consumer,
          messageId,
          status,
          atMs: Number(at),
          error,
        })),
      );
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

/** The last four fields of an `ErrorCount`. */
function tally(atMs: string, example: string): string[] {
  return ["count(*)", `min(${atMs})`, `max(${atMs})`, `max(${example})`];
}

/** Takes rows of an owner, a status and an `ErrorCount`. */
function errorCounts(rows: readonly TextRow[]): [string][] {
  const groups = Map.groupBy(rows, ([owner, status]) => `${status} ${owner}`).values();
  return jsonRows(Array.from(groups, (own): Record<keyof ErrorCounts, unknown> => ({
    owner: own[0]![0],
    status: own[0]![1],
    errors: own.map((
      [, , error, target, count, firstMs, lastMs, example],
    ) => [error, target, Number(count), Number(firstMs), Number(lastMs), example]),
  })));
}

function deliveryColumns(status: string | SqlText): SqlText {
  return columns("d.id", "d.event_id", "d.receiver_key", status, AT_MS, "d.last_error");
}

function deliverySamples(rows: readonly TextRow[]): [string][] {
  return jsonRows(
    rows.map(([id, eventId, receiverKey, status, at, error]) => ({
      id,
      eventId,
      receiverKey,
      status,
      atMs: Number(at),
      error,
    })),
  );
}
