import { Buffer } from "node:buffer";
import type { Instant } from "../../util/instant.ts";
import type {
  Burial,
  ClaimedMessage,
  ConsumerHealthRecord,
  DeadMessageRecord,
  DeadReason,
  GapRecord,
  InboxLease,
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
import { copyMethods } from "./own_methods.ts";
import type { MessageArguments, MessagePage, WaitArguments, WholeMessage } from "./queries.ts";
import { textOrNull, waitOf } from "./rows.ts";
import type { Columns, Runner } from "./runner.ts";

const PROCESS = "process a message";

/**
 * The part of `StorageInbox` that needs only `Queries`. A backend extends it and implements the rest: `begin`, `open`,
 * `confirm`, `claim`, `renew` and `endStalled`.
 */
export abstract class SqlInbox implements Partial<StorageInbox> {
  readonly #runner: Runner;

  constructor(runner: Runner) {
    copyMethods(SqlInbox.prototype, new.target.prototype);
    this.#runner = runner;
  }

  async hold(
    tx: StorageTransaction,
    message: KeptMessage,
    { worker, leaseMs, maxAttempts }: InboxLease & { readonly maxAttempts: number },
    now?: Instant,
  ): Promise<Fence | null> {
    const on = this.#runner.on(PROCESS, tx);
    const [row] = await on.rows("holdMessage", ...wholeMessage(message), worker, leaseMs, maxAttempts, now);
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
    const rows = await this.#runner.on("find dead messages").rows("deadMessages", ...pageOf(filter), filter.reasons);
    return rows.map((row) => ({
      id: String(row[0]),
      ...messageOf(row.slice(1)),
      reason: String(row[6]) as DeadReason,
      error: textOrNull(row[7]),
      attempts: Number(row[8]),
      receivedAt: this.#runner.instant(row[9]),
      diedAt: this.#runner.instant(row[10]),
    }));
  }

  async deadContent(id: string): Promise<Pick<KeptMessage, "body" | "headers"> | null> {
    const [row] = isDeliveryId(id) ? await this.#runner.on("read a dead message").rows("deadContent", id) : [];
    return row ? { body: Buffer.from(String(row[0]), "hex"), headers: JSON.parse(String(row[1] ?? "{}")) } : null;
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
    const rows = await this.#runner.on("find gaps").rows("gapsOfMessages", ...pageOf(filter), now);
    return rows.map((row) => ({
      id: String(row[0]),
      ...messageOf(row.slice(1)),
      attempts: Number(row[6]),
      claimedBy: String(row[7]),
      claimedAt: this.#runner.instant(row[8]),
      lapsedAt: this.#runner.instant(row[9]),
    }));
  }

  async prune(consumer: string, windowMs: number, limit: number, now?: Instant): Promise<number> {
    return (await this.#runner.on("prune messages").values("pruneMessages", consumer, windowMs, limit, now)).length;
  }

  async announce(consumer: string, reads: Parameters<StorageInbox["announce"]>[1], now?: Instant): Promise<void> {
    const json = JSON.stringify(reads.map(({ topic, version }) => ({ t: topic, v: version })));
    await this.#runner.on("announce a consumer").values("announceConsumer", consumer, json, now);
  }

  async seen(): Promise<SeenConsumer[]> {
    const rows = await this.#runner.on("find consumers").rows("seenConsumers");
    return rows.map(([consumer, topic, version, at]) => ({
      consumer: String(consumer),
      topic: String(topic),
      version: Number(version),
      lastSeen: this.#runner.instant(at),
    }));
  }

  async health(now?: Instant): Promise<ConsumerHealthRecord[]> {
    const rows = await this.#runner.on("read the consumers' health").rows("consumerHealth", now);
    return rows.map(([consumer, parked, dead, gaps]) => ({
      consumer: String(consumer),
      parked: Number(parked),
      dead: Number(dead),
      gaps: Number(gaps),
    }));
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
export function claimedMessageOf(row: Columns, worker: string, instant: Runner["instant"]): ClaimedMessage {
  return {
    fence: { id: String(row[0]), claimedBy: worker, claimedAt: instant(row[1]) },
    ...messageOf(row.slice(2)),
    attempts: Number(row[7]),
    maxAttempts: Number(row[8]),
    lapses: Number(row[9]),
    ageMs: Number(row[10]),
    body: new Uint8Array(Buffer.from(String(row[11] ?? ""), "hex")),
    headers: JSON.parse(String(row[12] ?? "{}")),
  };
}

function messageOf([consumer, messageId, topic, version, key]: Columns): InboxMessage {
  return {
    consumer: String(consumer),
    messageId: String(messageId),
    topic: String(topic ?? ""),
    version: version === null ? null : Number(version),
    key: textOrNull(key),
  };
}

function wholeMessage(message: KeptMessage): WholeMessage {
  return [...messageArguments(message), Buffer.from(message.body).toString("hex"), JSON.stringify(message.headers)];
}

function waitArguments(wait: Parking["wait"] | null): WaitArguments {
  return wait === null ? [null, null] : "ms" in wait ? [wait.ms, null] : [null, wait.until];
}

function pageOf({ consumers, messageIds, since, until, after, limit }: MessageFilter): MessagePage {
  return [consumers, messageIds, since, until, after === undefined ? null : idCursor(after), limit];
}
