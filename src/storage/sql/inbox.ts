import { Buffer } from "node:buffer";
import type { Instant } from "../../util/instant.ts";
import type {
  Burial,
  ClaimedMessage,
  ConsumerHealthRecord,
  DeadMessageRecord,
  DeadReason,
  GapRecord,
  HoldLease,
  InboxMessage,
  InboxSettlement,
  KeptMessage,
  MessageFilter,
  Parking,
  SeenConsumer,
  StorageInbox,
} from "../inbox.ts";
import type { Fence } from "../settlement.ts";
import { idCursor, isDeliveryId, validIds } from "../shared/keys.ts";
import { columnsOfMessage, failureJson } from "../shared/settle.ts";
import type { StorageTransaction } from "../transaction.ts";
import { type ColumnsOf, instant, integer, json, mapped, nullable, text } from "./columns.ts";
import type { Dialect } from "./dialect.ts";
import { isFree } from "./fragments.ts";
import { copyMethods } from "./own_methods.ts";
import type { MessageArguments, WaitArguments, WholeMessage } from "./queries/inbox.ts";
import { Reader } from "./reader.ts";
import { textOrNull, waitOf } from "./rows.ts";
import type { Columns, Runner } from "./runner.ts";
import { raw, type Sql, sql, when } from "./template.ts";

const PROCESS = "process a message";

const MESSAGE: ColumnsOf<InboxMessage> = {
  consumer: text("d.consumer"),
  messageId: text("d.message_id"),
  topic: text("coalesce(d.topic, '')"),
  version: nullable(integer("d.version")),
  key: nullable(text("d.key")),
};

/**
 * The part of `StorageInbox` that needs only `Queries`. A backend extends it and implements the rest: `begin`, `open`,
 * `confirm`, `claim`, `renew` and `endStalled`.
 */
export abstract class SqlInbox implements Partial<StorageInbox> {
  /** Read by `canHoldParked`. */
  readonly holdsParked: boolean = true;
  readonly #runner: Runner;
  readonly #db: Dialect;

  constructor(runner: Runner) {
    copyMethods(SqlInbox.prototype, new.target.prototype);
    this.#runner = runner;
    this.#db = runner.dialect;
  }

  async hold(
    tx: StorageTransaction,
    message: KeptMessage,
    { worker, leaseMs, maxAttempts, parked }: HoldLease,
    now?: Instant,
  ): Promise<Fence | null> {
    const on = this.#runner.on(PROCESS, tx);
    const status = parked ? "parked" : "claimed";
    const [row] = await on.rows("holdMessage", ...wholeMessage(message), worker, leaseMs, maxAttempts, now, status);
    return row ? { id: String(row[0]), claimedBy: worker, claimedAt: this.#runner.instant(row[1]) } : null;
  }

  async rank(tx: StorageTransaction, message: InboxMessage, rank: bigint, now?: Instant): Promise<boolean> {
    const { consumer, key, messageId } = message;
    const on = this.#runner.on(PROCESS, tx);
    return (await on.values("rankMessage", consumer, key, String(rank), messageId, now)).length > 0;
  }

  async outrank(tx: StorageTransaction, { consumer, messageId }: InboxMessage, now?: Instant): Promise<void> {
    await this.#runner.on(PROCESS, tx).values("outrankMessage", consumer, messageId, now);
  }

  async park(message: KeptMessage, parking: Parking, now?: Instant): Promise<boolean> {
    const { attempts, maxAttempts, wait, error } = parking;
    const outcome = [attempts, maxAttempts, ...waitArguments(wait), error, now, failureJson(parking)] as const;
    const on = this.#runner.on("park a message");
    return (await on.values("parkMessage", ...wholeMessage(message), ...outcome)).length > 0;
  }

  async bury(message: KeptMessage, burial: Burial, now?: Instant): Promise<boolean> {
    const { attempts, maxAttempts, reason, error } = burial;
    const outcome = [attempts, maxAttempts, reason, error, now, failureJson(burial)] as const;
    const on = this.#runner.on("dead-letter a message");
    return (await on.values("buryMessage", ...wholeMessage(message), ...outcome)).length > 0;
  }

  async settle(
    fence: Fence,
    settlement: InboxSettlement,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<boolean> {
    const { status, attempts, wait, error, reason } = columnsOfMessage(settlement);
    const outcome = [status, attempts, ...waitArguments(wait), error, reason, now, failureJson(settlement)] as const;
    const on = this.#runner.on("settle a message", within);
    return (await on.values("settleMessage", fence.id, fence.claimedBy, fence.claimedAt, ...outcome)).length > 0;
  }

  async nextDue(consumer: string, now?: Instant): Promise<number | null> {
    return waitOf((await this.#runner.on("find the next message").values("nextMessage", consumer, now))[0]);
  }

  async dead(filter: MessageFilter): Promise<DeadMessageRecord[]> {
    const db = this.#db;
    const hasReason = when(filter.reasons, (list) => db.among("d.reason", list));
    return await new Reader(this.#runner, "find dead messages").rows({
      id: text("d.id"),
      ...MESSAGE,
      reason: text<DeadReason>("d.reason"),
      error: nullable(text("d.error")),
      attempts: integer("d.attempts"),
      receivedAt: instant("d.received_at"),
      diedAt: instant("d.died_at"),
    }, sql`from ${db.inKeyOrder("dead_messages")} and ${hasReason} and ${pageOf(db, "d.died_at", filter)}`);
  }

  async deadContent(id: string): Promise<Pick<KeptMessage, "body" | "headers"> | null> {
    if (!isDeliveryId(id)) return null;
    const db = this.#db;
    const [content] = await new Reader(this.#runner, "read a dead message").rows({
      body: mapped(text(db.hex("d.body")), (hex) => Buffer.from(hex, "hex")),
      headers: json<KeptMessage["headers"]>("coalesce(d.headers, '{}')"),
    }, sql`from ${db.table("dead_messages")} d where d.id = ${db.rowId(id)} and d.body is not null`);
    return content ?? null;
  }

  replay(ids: readonly string[], now?: Instant): Promise<number> {
    return this.#change("replay", ids, now);
  }

  discard(ids: readonly string[], now?: Instant): Promise<number> {
    return this.#change("discard", ids, now);
  }

  reconcile(ids: readonly string[], now?: Instant): Promise<number> {
    return this.#change("reconcile", ids, now);
  }

  async gaps(filter: MessageFilter, now?: Instant): Promise<GapRecord[]> {
    const db = this.#db;
    return await new Reader(this.#runner, "find gaps").rows({
      id: text("d.id"),
      ...MESSAGE,
      attempts: integer("d.attempts"),
      claimedBy: text("d.claimed_by"),
      claimedAt: instant("d.claimed_at"),
      lapsedAt: instant("coalesce(d.leased_until, d.claimed_at)"),
    }, sql`from ${db.owedMessages} and ${isGap(db, now)} and ${pageOf(db, "d.claimed_at", filter)}`);
  }

  async prune(consumer: string, windowMs: number, limit: number, now?: Instant): Promise<number> {
    return (await this.#runner.on("prune messages").values("pruneMessages", consumer, windowMs, limit, now)).length;
  }

  async announce(consumer: string, reads: Parameters<StorageInbox["announce"]>[1], now?: Instant): Promise<void> {
    const json = JSON.stringify(reads.map(({ topic, version }) => ({ t: topic, v: version })));
    await this.#runner.on("announce a consumer").values("announceConsumer", consumer, json, now);
  }

  async seen(): Promise<SeenConsumer[]> {
    const { table, bytewise } = this.#db;
    return await new Reader(this.#runner, "find consumers").rows(
      {
        consumer: text("s.consumer"),
        topic: text("s.topic"),
        version: integer("s.version"),
        lastSeen: instant("s.last_seen"),
      },
      sql`from ${table("consumers_seen")} s order by ${bytewise("s.consumer")}, ${bytewise("s.topic")}, s.version`,
    );
  }

  async health(now?: Instant): Promise<ConsumerHealthRecord[]> {
    const db = this.#db;
    return await new Reader(this.#runner, "read the consumers' health").rows(
      {
        consumer: text("c.consumer"),
        parked: integer("sum(c.parked)"),
        dead: integer("sum(c.dead)"),
        gaps: integer("sum(c.gaps)"),
      },
      sql`from (
        select d.consumer, count(case when d.status = 'parked' then 1 end) as parked, 0 as dead,
          count(case when ${isGap(db, now)} then 1 end) as gaps
        from ${db.owedMessages} group by d.consumer
        union all
        select d.consumer, 0, count(*), 0 from ${db.table("dead_messages")} d group by d.consumer) c
      group by c.consumer order by ${db.bytewise("c.consumer")}`,
    );
  }

  async #change(verb: "replay" | "discard" | "reconcile", all: readonly string[], now?: Instant): Promise<number> {
    const ids = validIds(all);
    if (ids.length === 0) return 0;
    return (await this.#runner.on(`${verb} messages`).values(`${verb}Messages`, ids, now)).length;
  }
}

/** The arguments that identify a message. */
export function messageArguments({ consumer, messageId, topic, version, key }: InboxMessage): MessageArguments {
  return [consumer, messageId, topic, version, key];
}

/**
 * Decodes a claimed message: id, claimed at, message, attempts, most attempts, lapses, age in milliseconds, body in
 * hexadecimal, headers.
 */
export function claimedMessageOf(row: Columns, worker: string, instantOf: Runner["instant"]): ClaimedMessage {
  return {
    fence: { id: String(row[0]), claimedBy: worker, claimedAt: instantOf(row[1]) },
    consumer: String(row[2]),
    messageId: String(row[3]),
    topic: String(row[4] ?? ""),
    version: row[5] === null ? null : Number(row[5]),
    key: textOrNull(row[6]),
    attempts: Number(row[7]),
    maxAttempts: Number(row[8]),
    lapses: Number(row[9]),
    ageMs: Number(row[10]),
    body: new Uint8Array(Buffer.from(String(row[11] ?? ""), "hex")),
    headers: JSON.parse(String(row[12] ?? "{}")),
  };
}

function wholeMessage(message: KeptMessage): WholeMessage {
  return [...messageArguments(message), Buffer.from(message.body).toString("hex"), JSON.stringify(message.headers)];
}

function waitArguments(wait: Parking["wait"] | null): WaitArguments {
  return wait === null ? [null, null] : "ms" in wait ? [wait.ms, null] : [null, wait.until];
}

/** Whether the owed message `d` is a claim whose lease has expired. */
function isGap(db: Dialect, now?: Instant): Sql {
  return sql`d.status = 'claimed' and ${isFree(db, now)}`;
}

/** The conditions, order and limit of a filter, whose period applies to the column `time`. */
function pageOf(db: Dialect, time: string, { consumers, messageIds, since, until, after, limit }: MessageFilter): Sql {
  return sql`${when(consumers, (list) => db.among("d.consumer", list))}
    and ${when(messageIds, (list) => db.among("d.message_id", list))}
    and ${when(since, (at) => sql`${raw(time)} >= ${at}`)} and ${when(until, (at) => sql`${raw(time)} < ${at}`)}
    and d.id > ${db.rowId(idCursor(after ?? "0"))} order by d.id limit ${limit}`;
}
