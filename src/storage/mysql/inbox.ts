import { WorkFailed } from "../../errors.ts";
import type { Instant } from "../../util/instant.ts";
import {
  type ClaimedMessage,
  type InboxClaim,
  LockConflict,
  type NewMessage,
  type StorageInbox,
} from "../contract/inbox.ts";
import type { Fence } from "../contract/settlement.ts";
import { IDLE_LIMIT_MS } from "../connection/deadline.ts";
import { instant, integer, nullable, text } from "../sql/columns.ts";
import { SqlInbox } from "../sql/inbox.ts";
import { claimedMessageColumns, claimedMessageOf } from "../sql/message_columns.ts";
import type { Runner } from "../sql/runner.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import { DEADLOCK, errnoOf, translateOutage } from "./drivers/errors.ts";
import { blameOf } from "../connection/errors.ts";
import { findIds, lockFirst } from "./statements/fragments/index_search.ts";
import { hasNoLiveLease } from "./statements/fragments/leases.ts";
import { idsOf, lockRows, updateRows, writeRows } from "./statements/fragments/rows.ts";
import { insertMessage, isHeldByAnyClaim, isParkedBy } from "./statements/inbox.ts";
import { select } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { clock, escapedSql, integers, micros } from "./escaped_sql.ts";
import { MysqlTransaction } from "./transaction.ts";
import { delayingTakeovers } from "./takeover.ts";

const LOCK_WAIT_TIMEOUT = 1205;

/** The consumers' inbox on MySQL. */
export class MysqlInbox extends SqlInbox implements StorageInbox {
  readonly #connections: Connections;

  constructor(runner: Runner, connections: Connections) {
    super(runner);
    this.#connections = connections;
  }

  async begin(tx: StorageTransaction, message: NewMessage, timeoutMs: number, now?: Instant): Promise<boolean> {
    const session = await this.#sessionWithTimeout(tx, timeoutMs);
    const at = clock(now);
    // The row is invisible until the commit, so it is written as processed, which saves an update.
    const row = {
      status: "processed",
      attempts: 1,
      max_attempts: 1,
      received_at: at,
      available_at: at,
      completed_at: at,
    };
    return await insertMessage(session, this.#connections.tables, message, row, "skip").catch(asConflict);
  }

  override async hold(...args: Parameters<StorageInbox["hold"]>): Promise<Fence | null> {
    const [tx] = args;
    await MysqlTransaction.of(tx).limitTo(IDLE_LIMIT_MS);
    return await super.hold(...args).catch(asConflict);
  }

  override rank(...args: Parameters<StorageInbox["rank"]>): Promise<boolean> {
    return super.rank(...args).catch(asConflict);
  }

  /** Throws if a statement failed. Unlike Postgres, MySQL would commit the rest of the transaction. */
  confirm(tx: StorageTransaction): Promise<void> {
    const { failure } = MysqlTransaction.of(tx);
    return failure ? Promise.reject(new WorkFailed(failure.cause)) : Promise.resolve();
  }

  outageOf(tx: StorageTransaction): Error | undefined {
    const error = translateOutage(
      "process a message",
      this.#connections.address,
      MysqlTransaction.of(tx).databaseFailure,
    );
    // The handler may itself have caused a lost connection, so that is left to `hasSessionEnded`.
    return (blameOf(error) ?? "either") === "either" ? undefined : error as Error;
  }

  override hasSessionEnded(tx: StorageTransaction): boolean {
    return MysqlTransaction.of(tx).hasSessionEnded;
  }

  /**
   * Leases a consumer's oldest parked messages that are due. Skips locked rows. MySQL has no `returning`, so the
   * locking read computes each row's new values, and an update then writes them.
   *
   * A message normally stays `parked` under its lease, so it is retried if the lease lapses. If the handler's work is
   * `outside` the database, the message becomes `claimed` instead, and a lapse leaves a gap for an operator.
   */
  async claim(
    { consumer, worker, limit, leaseMs, outside, exceptTopics = [] }: InboxClaim,
    now?: Instant,
  ): Promise<ClaimedMessage[]> {
    const { inbox } = this.#connections.tables;
    const at = clock(now);
    const isTopicWanted = exceptTopics.length === 0
      ? true
      : escapedSql`coalesce(message.topic, '') not in (${exceptTopics})`;
    const due = {
      table: inbox,
      alias: "message",
      index: "queue",
      where: escapedSql`${isParkedBy("message", consumer)}
        and message.queue_at <= ${at}
        and ${hasNoLiveLease("message", at)}
        and ${isTopicWanted}`,
      orderBy: "message.queue_at, message.id",
    };
    const session = this.#connections.session("claim messages", "relay");
    // An empty poll opens no transaction.
    if ((await findIds(session, { ...due, limit: 1 })).length === 0) return [];

    const columns = {
      ...claimedMessageColumns("message", {
        ageInMicroseconds: escapedSql`${at} - message.received_at`,
        bodyInHex: "hex(message.body)",
      }),
      // Each claim gets its own fence, even if the clock stands still.
      claimedAt: instant(escapedSql`greatest(${at}, coalesce(message.claimed_at, 0) + 1)`),
      lapses: integer("message.lapses + (message.leased_until is not null)"),
      lapsedClaim: nullable(instant("if(message.leased_until is null, null, message.claimed_at)")),
    };
    return await delayingTakeovers(this.#connections.tables, (checkTakeovers) =>
      session.atomically(async (tx) => {
        const locked = await lockFirst(tx, { ...due, limit, columns });
        if (now === undefined) checkTakeovers(locked);
        await writeRows(tx, {
          table: inbox,
          rows: locked.map(({ id, claimedAt, lapses }) => ({
            id: BigInt(id),
            claimed_at: claimedAt,
            lapses,
            claimed_by: worker,
            leased_until: escapedSql`${at} + ${micros(leaseMs)}`,
            status: outside ? "claimed" : "parked",
          })),
        });
        return locked.map(({ lapsedClaim: _, ...row }) => claimedMessageOf(row, worker));
      }));
  }

  async open(tx: StorageTransaction, fence: Fence, timeoutMs: number): Promise<boolean> {
    const held = await select(await this.#sessionWithTimeout(tx, timeoutMs), {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${this.#connections.tables.inbox} message force index (primary)
        where message.id = ${BigInt(fence.id)} and ${isHeldByAnyClaim("message", [fence])}
        for update`,
      columns: { id: text("message.id") },
    });
    return held.length > 0;
  }

  async renew(fences: readonly Fence[], leaseMs: number, now?: Instant): Promise<Set<string>> {
    if (fences.length === 0) return new Set();
    const { inbox } = this.#connections.tables;
    const isHeld = isHeldByAnyClaim("message", fences);
    return await this.#connections.session("renew claims of messages", "relay").atomically(async (tx) => {
      const locked = await lockRows(tx, {
        table: inbox,
        alias: "message",
        ids: idsOf(fences),
        where: isHeld,
        columns: { id: text("message.id") },
      });
      await updateRows(tx, {
        table: inbox,
        alias: "message",
        ids: idsOf(locked),
        set: escapedSql`message.leased_until = greatest(message.leased_until, ${clock(now)} + ${micros(leaseMs)})`,
      });
      if (locked.length === fences.length) return new Set(idsOf(locked));

      // A skipped row may be locked by its handler's transaction. Its claim then holds, and needs no renewal.
      const held = await select(tx, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${inbox} message force index (primary)
          where message.id in (${integers(idsOf(fences))}) and ${isHeld}`,
        columns: { id: text("message.id") },
      });
      return new Set(idsOf(held));
    });
  }

  /** The server ends stalled sessions itself, after the `wait_timeout` of their transaction. */
  endStalled(): Promise<number> {
    return Promise.resolve(0);
  }

  async #sessionWithTimeout(tx: StorageTransaction, timeoutMs: number): Promise<MysqlSession> {
    await MysqlTransaction.of(tx).limitTo(timeoutMs);
    return this.#connections.sessionOf("process a message", tx, "work");
  }
}

/** Rethrows an error, as a `LockConflict` if another transaction's lock caused it. */
function asConflict(error: unknown): never {
  const errno = errnoOf(error);
  throw errno === DEADLOCK || errno === LOCK_WAIT_TIMEOUT ? new LockConflict(error) : error;
}
