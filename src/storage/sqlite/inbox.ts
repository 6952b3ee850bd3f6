import { WorkFailed } from "../../errors.ts";
import { Buffer } from "node:buffer";
import type { Instant } from "../../util/instant.ts";
import type {
  Burial,
  ClaimedMessage,
  ConsumerHealthRecord,
  DeadMessageRecord,
  GapRecord,
  InboxClaim,
  InboxLease,
  InboxMessage,
  InboxSettlement,
  KeptMessage,
  MessageFilter,
  Parking,
  SeenConsumer,
  StorageInbox,
} from "../inbox.ts";
import { columnsOfMessage, failureJson } from "../shared/settle.ts";
import type { Fence } from "../settlement.ts";
import type { StorageTransaction } from "../storage.ts";
import type { Row, Statement } from "./drivers/client.ts";
import type { Database } from "./connection/database.ts";
import { isConnectionLoss, isExpired, isReplyTooLarge } from "./drivers/errors.ts";
import {
  byQueueOrder,
  claimedOf,
  contentArgs,
  deadOf,
  fenceArgs,
  filterArgs,
  fullMessageArgs,
  gapOf,
  listOf,
  messageArgs,
  waitArgs,
} from "./inbox_rows.ts";
import { arrayOf } from "./rows.ts";
import { SqliteTransaction } from "./transaction.ts";
import { fencesText, idsText, microseconds } from "./values.ts";

/** The consumers' inbox on SQLite. */
export class SqliteInbox implements StorageInbox {
  readonly #database: Database<unknown>;

  constructor(database: Database<unknown>) {
    this.#database = database;
  }

  // The timeout is unused: statements run on the JavaScript thread, and the caller limits the transaction's duration.
  async begin(
    tx: StorageTransaction,
    message: InboxMessage,
    _timeoutMs: number,
    now: Instant | null = null,
  ): Promise<boolean> {
    const { beginMessage, beginMessageAt } = this.#database.sql;
    const parts = messageArgs(message);
    const statement = now === null
      ? { sql: beginMessage, args: parts }
      : { sql: beginMessageAt, args: [...parts, now] };
    try {
      return await SqliteTransaction.of(tx).change(statement) > 0;
    } catch (error) {
      throw this.#database.translateError(error);
    }
  }

  async hold(
    tx: StorageTransaction,
    message: KeptMessage,
    { worker, leaseMs, maxAttempts }: InboxLease & { readonly maxAttempts: number },
    now: Instant | null = null,
  ): Promise<Fence | null> {
    const args = [...fullMessageArgs(message), worker, microseconds(leaseMs), BigInt(maxAttempts), now];
    const [row] = await this.#runIn(tx, { sql: this.#database.sql.holdMessage, args });
    if (row === undefined) return null;
    const [id, claimedAt] = arrayOf(row);
    return { id: String(id), claimedBy: worker, claimedAt: BigInt(String(claimedAt)) };
  }

  async rank(
    tx: StorageTransaction,
    { consumer, key, messageId }: InboxMessage,
    rank: bigint,
    now: Instant | null = null,
  ): Promise<boolean> {
    const args = [consumer, key, rank, messageId, now];
    return (await this.#runIn(tx, { sql: this.#database.sql.rankMessage, args })).length > 0;
  }

  async outrank(
    tx: StorageTransaction,
    { consumer, messageId }: InboxMessage,
    now: Instant | null = null,
  ): Promise<void> {
    await this.#runIn(tx, { sql: this.#database.sql.outrankMessage, args: [consumer, messageId, now] });
  }

  /** Throws if a statement failed. Unlike Postgres, SQLite would commit the rest of the transaction. */
  async confirm(tx: StorageTransaction): Promise<void> {
    const { failure } = SqliteTransaction.of(tx).state;
    if (failure) throw new WorkFailed(failure.cause);
    if (this.#database.location?.kind !== "remote") return;
    // At COMMIT an expired stream looks like an outage, and a slow handler would be retried without limit.
    await this.#runIn(tx, { sql: "select 1", args: [] }).catch((error) => {
      // Other errors are not the handler's failure; the commit reports them.
      if (isExpired(error)) throw new WorkFailed(error);
    });
  }

  outageOf(tx: StorageTransaction): Error | undefined {
    const { abortedBy } = SqliteTransaction.of(tx);
    return isConnectionLoss(abortedBy) ? this.#database.translateError(abortedBy) as Error : undefined;
  }

  async park(message: KeptMessage, parking: Parking, now: Instant | null = null): Promise<boolean> {
    const { attempts, maxAttempts, wait, error } = parking;
    const args = [
      ...fullMessageArgs(message),
      BigInt(attempts),
      BigInt(maxAttempts),
      ...waitArgs(wait),
      error,
      now,
      failureJson(parking),
    ];
    const [rows] = await this.#database.write([{ sql: this.#database.sql.parkMessage, args }]);
    return rows!.length > 0;
  }

  async bury(message: KeptMessage, burial: Burial, now: Instant | null = null): Promise<boolean> {
    const { attempts, maxAttempts, reason, error } = burial;
    const { buryMessage, buryBody } = this.#database.sql;
    const args = [...messageArgs(message), BigInt(attempts), BigInt(maxAttempts), error, now, failureJson(burial)];
    const [rows] = await this.#database.write([
      { sql: buryMessage, args },
      { sql: buryBody, args: [reason, ...contentArgs(message)] },
    ]);
    return rows!.length > 0;
  }

  async claim(
    { consumer, worker, limit, leaseMs, outside, exceptTopics = [] }: InboxClaim,
    now: Instant | null = null,
  ): Promise<ClaimedMessage[]> {
    const { dueMessages, claimMessages } = this.#database.sql;
    const except = JSON.stringify(exceptTopics);
    const due = await this.#database.read({ sql: dueMessages, args: [consumer, now, 1n, except] });
    if (due.length === 0) return [];
    for (let size = limit;; size = Math.ceil(size / 2)) {
      const args = [consumer, now, BigInt(size), worker, microseconds(leaseMs), outside ? 1n : 0n, except];
      try {
        const [rows] = await this.#database.write([{ sql: claimMessages, args }]);
        return rows!.map((row) => claimedOf(row, worker)).sort(byQueueOrder).map(({ message }) => message);
      } catch (error) {
        // The server aborts an oversized batch before its COMMIT, so nothing was claimed.
        if (!isReplyTooLarge(error) || size <= 1) throw error;
      }
    }
  }

  async open(tx: StorageTransaction, fence: Fence, _timeoutMs: number): Promise<boolean> {
    return (await this.#runIn(tx, { sql: this.#database.sql.openMessage, args: fenceArgs(fence) })).length > 0;
  }

  async settle(
    fence: Fence,
    settlement: InboxSettlement,
    now: Instant | null = null,
    within?: StorageTransaction,
  ): Promise<boolean> {
    const { settleDead, settleMessage } = this.#database.sql;
    const { status, attempts, wait, error, reason } = columnsOfMessage(settlement);
    const held = fenceArgs(fence);
    const waits = wait === null ? [null, null] : waitArgs(wait);
    const statements = [{
      sql: settleMessage,
      args: [...held, status, BigInt(attempts), ...waits, error, now, failureJson(settlement)],
    }];
    if (reason !== null) {
      statements.unshift({ sql: settleDead, args: [...held, reason, BigInt(attempts), error, now] });
    }
    const rows = within === undefined
      ? (await this.#database.write(statements)).at(-1)!
      : await this.#runIn(within, ...statements);
    return rows.length > 0;
  }

  async renew(fences: readonly Fence[], leaseMs: number, now: Instant | null = null): Promise<Set<string>> {
    if (fences.length === 0) return new Set();
    const { renewMessages, heldMessages } = this.#database.sql;
    const list = fencesText(fences);
    const [, rows] = await this.#database.write([
      { sql: renewMessages, args: [list, microseconds(leaseMs), now] },
      { sql: heldMessages, args: [list] },
    ]);
    return new Set(rows!.map(({ row }) => String(row)));
  }

  async nextDue(consumer: string, now: Instant | null = null): Promise<number | null> {
    const [row] = await this.#database.read({ sql: this.#database.sql.nextMessage, args: [consumer, now] });
    const wait = row?.row ?? null;
    return wait === null ? null : Math.max(0, Math.ceil(Number(wait) / 1000));
  }

  async dead(filter: MessageFilter): Promise<DeadMessageRecord[]> {
    const args = [...filterArgs(filter), listOf(filter.reasons)];
    return (await this.#database.read({ sql: this.#database.sql.deadMessages, args })).map(deadOf);
  }

  async deadContent(id: string): Promise<Pick<KeptMessage, "body" | "headers"> | null> {
    const [row] = await this.#database.read({ sql: this.#database.sql.deadContent, args: [BigInt(id)] });
    if (row === undefined) return null;
    const [body, headers] = arrayOf(row);
    return { body: Buffer.from(String(body), "hex"), headers: JSON.parse(String(headers ?? "{}")) };
  }

  async replay(ids: readonly string[], now: Instant | null = null): Promise<number> {
    const { replayMessages, forgetReplayed } = this.#database.sql;
    const list = idsText(ids);
    return await this.#count([{ sql: replayMessages, args: [list, now] }, { sql: forgetReplayed, args: [list] }]);
  }

  async discard(ids: readonly string[], now: Instant | null = null): Promise<number> {
    const { discardMessages, forgetDiscarded } = this.#database.sql;
    const list = idsText(ids);
    return await this.#count([{ sql: discardMessages, args: [list, now] }, { sql: forgetDiscarded, args: [list] }]);
  }

  async gaps(filter: MessageFilter, now: Instant | null = null): Promise<GapRecord[]> {
    const args = [...filterArgs(filter), now];
    return (await this.#database.read({ sql: this.#database.sql.gapsOfMessages, args })).map(gapOf);
  }

  async reconcile(ids: readonly string[], now: Instant | null = null): Promise<number> {
    return await this.#count([{ sql: this.#database.sql.reconcileMessages, args: [idsText(ids), now] }]);
  }

  endStalled(): Promise<number> {
    return Promise.resolve(0);
  }

  async prune(consumer: string, windowMs: number, limit: number, now: Instant | null = null): Promise<number> {
    const args = [consumer, microseconds(windowMs), BigInt(limit), now];
    return await this.#count([{ sql: this.#database.sql.pruneMessages, args }]);
  }

  async announce(
    consumer: string,
    reads: readonly { readonly topic: string; readonly version: number }[],
    now: Instant | null = null,
  ): Promise<void> {
    const list = JSON.stringify(reads.map(({ topic, version }) => [topic, version]));
    await this.#database.write([{ sql: this.#database.sql.announceConsumer, args: [consumer, list, now] }]);
  }

  async seen(): Promise<SeenConsumer[]> {
    const rows = await this.#database.read({ sql: this.#database.sql.seenConsumers, args: [] });
    return rows.map(arrayOf).map(([consumer, topic, version, at]) => ({
      consumer: String(consumer),
      topic: String(topic),
      version: Number(version),
      lastSeen: BigInt(String(at)),
    }));
  }

  async health(now: Instant | null = null): Promise<ConsumerHealthRecord[]> {
    const rows = await this.#database.read({ sql: this.#database.sql.consumerHealth, args: [now] });
    return rows.map(arrayOf).map(([consumer, parked, dead, gaps]) => ({
      consumer: String(consumer),
      parked: Number(parked),
      dead: Number(dead),
      gaps: Number(gaps),
    }));
  }

  /** Runs statements in the caller's transaction and returns the rows of the last one. */
  async #runIn(tx: StorageTransaction, ...statements: Statement[]): Promise<readonly Row[]> {
    try {
      return (await SqliteTransaction.of(tx).run(statements)).at(-1)!;
    } catch (error) {
      throw this.#database.translateError(error);
    }
  }

  /** Runs statements in one transaction and returns the row count of the last one. */
  async #count(statements: readonly Statement[]): Promise<number> {
    return (await this.#database.write(statements)).at(-1)!.length;
  }
}
