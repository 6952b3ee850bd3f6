import { isEventId } from "../../util/uuid.ts";
import type { DeliverySample, ErrorCounts, MessageSample, StorageSamples } from "../samples.ts";
import { type ColumnsOf, epochMs, integer, nullable, text } from "./columns.ts";
import type { Dialect } from "./dialect.ts";
import { statusOf } from "./fragments.ts";
import { Reader } from "./reader.ts";
import { parsed } from "./rows.ts";
import type { Runner } from "./runner.ts";
import { raw, type Sql, sql } from "./template.ts";

const WHAT = "summarize the outbox";

/** Messages with one error are split by id into this many counts, because the examples are the only links to them. */
const MESSAGE_EXAMPLES = 20;

/** When delivery `d` ended, or else when it is available. */
const AT = "coalesce(d.completed_at, d.available_at)";

/** How to count the errors of rows `d`, which have a `status` and a `last_error`. */
interface ErrorRows {
  readonly source: Sql;
  readonly owner: string;
  readonly at: string;
  readonly example: Sql;
  /** What else tells one count from another, and the target to report for it. */
  readonly split: { readonly key: Sql; readonly value: Sql };
}

/** Implements `StorageSamples`. */
export function samplesOn(runner: Runner): StorageSamples {
  const db = runner.dialect;
  const on = runner.on(WHAT);
  const reader = new Reader(runner, WHAT, "byIndexes");

  async function errorCounts({ source, owner, at, example, split }: ErrorRows): Promise<ErrorCounts[]> {
    const error = db.grouped("d.last_error");
    const rows = await reader.manyRows([
      text(db.bytewise(owner)),
      text<ErrorCounts["status"]>("d.status"),
      nullable(text(error.value)),
      text(split.value),
      integer("count(*)"),
      epochMs(`min(${at})`),
      epochMs(`max(${at})`),
      text(sql`max(${example})`),
    ], sql`from ${source} group by ${db.bytewise(owner)}, d.status, ${error.key}, ${split.key}`);
    return Array.from(
      Map.groupBy(rows, ([owner, status]) => `${status} ${owner}`).values(),
      (own) => ({ owner: own[0]![0], status: own[0]![1], errors: own.map(([, , ...count]) => count) }),
    );
  }

  return {
    clock: async (now) => (await reader.values(epochMs(db.clock(now)), raw("")))[0]!,
    queues: (_size, now, receiverKey) => parsed(on.values("sampleQueues", receiverKey, now)),
    outcomes: (receiverKey, { sinceMs, widthMs, count }) =>
      parsed(on.values("sampleOutcomes", receiverKey, sinceMs, widthMs, count)),
    chain: (id, size) => parsed(on.values("sampleChain", size, id, isEventId(id) ? id : null)),
    activity: (size) => parsed(on.values("sampleActivity", size)),

    deliveryErrors: (receiverKey) =>
      errorCounts({
        source: db.failures(receiverKey),
        owner: "d.receiver_key",
        at: AT,
        example: raw("d.id"),
        split: db.grouped("d.target"),
      }),

    messageErrors: () =>
      errorCounts({
        source: failedMessages(db),
        owner: "d.consumer",
        at: "d.at",
        example: db.bytewise("d.message_id"),
        split: { key: raw(`d.id % ${MESSAGE_EXAMPLES}`), value: raw("''") },
      }),

    head(receiverKey, size, now) {
      const head = sql`from ${db.owed} and d.receiver_key = ${receiverKey} order by ${db.queueAt}, d.id limit ${size}`;
      const among = sql`(select d.id, d.leased_until, d.available_at ${head}) d where true`;
      return reader.withRunning({ among, now }, (isRunning) => reader.rows(deliveryColumns(statusOf(isRunning)), head));
    },

    blockedKeys: (receiverKey, size) =>
      reader.rows(
        {
          key: text("b.name"),
          eventId: text(sql`(select d.event_id from ${db.table("deliveries")} d where d.id = b.id)`),
          deliveryId: text("b.id"),
        },
        sql`from (
          select ${db.keyInOrder} as name, min(d.id) as id from ${db.blocking} and d.receiver_key = ${receiverKey}
          group by 1 order by 1 limit ${size}) b
        order by b.name`,
      ),

    failures: (receiverKey, size) =>
      reader.rows(
        {
          ...deliveryColumns(raw("d.status")),
          // Read last, so that the sort does not carry every error.
          error: nullable(text(sql`(select f.last_error from ${db.table("deliveries")} f where f.id = d.id)`)),
        },
        sql`from (
          select d.id, d.event_id, d.receiver_key, d.status, d.completed_at, d.available_at,
            row_number() over (partition by d.receiver_key, d.status order by d.id desc) as n
          from ${db.failures(receiverKey)}) d
        where d.n <= ${size}`,
      ),

    messages: (size) =>
      reader.rows<MessageSample>({
        consumer: text("d.consumer"),
        messageId: text("d.message_id"),
        status: text("d.status"),
        atMs: epochMs("d.at"),
        error: nullable(text("d.last_error")),
      }, sql`from ${failedMessages(db, sql`order by d.id desc limit ${size}`)} order by d.status, d.id desc`),
  };
}

function deliveryColumns(status: Sql): ColumnsOf<DeliverySample> {
  return {
    id: text("d.id"),
    eventId: text("d.event_id"),
    receiverKey: text("d.receiver_key"),
    status: text(status),
    atMs: epochMs(AT),
    error: nullable(text("d.last_error")),
  };
}

/** The table `d` of the messages that are dead or await a retry. `limit` applies to each kind. */
function failedMessages(db: Dialect, limit = raw("")): Sql {
  return sql`(
    select * from (
      select d.id, d.consumer, d.message_id, 'dead' as status, d.died_at as at, d.error as last_error
      from ${db.table("dead_messages")} d ${limit}) dead
    union all
    select * from (
      select d.id, d.consumer, d.message_id, 'failed' as status, d.available_at, d.last_error
      from ${db.owedMessages} and d.last_error is not null ${limit}) failed) d`;
}
