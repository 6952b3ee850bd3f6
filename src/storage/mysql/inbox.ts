import { WorkFailed } from "../../errors.ts";
import type { Instant } from "../../util/instant.ts";
import { type ClaimedMessage, type InboxClaim, type InboxMessage, LockConflict, type StorageInbox } from "../inbox.ts";
import type { Fence } from "../settlement.ts";
import { IDLE_LIMIT_MS } from "../shared/deadline.ts";
import { claimedMessageOf, messageArguments, SqlInbox } from "../sql/inbox.ts";
import type { Runner } from "../sql/runner.ts";
import type { StorageTransaction } from "../transaction.ts";
import type { Connections } from "./connection/connections.ts";
import { DEADLOCK, errnoOf, translateOutage } from "./drivers/errors.ts";
import { blameOf } from "../shared/errors.ts";
import { findIds, idsOf, lockFirst } from "./statements/batches.ts";
import { byIds, isFree, lockRows, updateRows, writeRows } from "./statements/fragments.ts";
import { insertMessage, isHeld, isParked, MESSAGE_COLUMNS } from "./statements/inbox.ts";
import type { MysqlSession } from "./session.ts";
import { clock, columns, micros, sql, type SqlText } from "./sql.ts";
import { MysqlTransaction } from "./transaction.ts";

const LOCK_WAIT_TIMEOUT = 1205;

/** The consumers' inbox on MySQL. */
export class MysqlInbox extends SqlInbox implements StorageInbox {
  readonly #connections: Connections;

  constructor(runner: Runner, connections: Connections) {
    super(runner);
    this.#connections = connections;
  }

  async begin(tx: StorageTransaction, message: InboxMessage, timeoutMs: number, now?: Instant): Promise<boolean> {
    const session = await this.#limited(tx, timeoutMs);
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
    return await insertMessage(session, this.#connections.tables, messageArguments(message), row).catch(asConflict);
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
    // `hasSessionEnded` reports a lost connection.
    return (blameOf(error) ?? "either") === "either" ? undefined : error as Error;
  }

  hasSessionEnded(tx: StorageTransaction): boolean {
    return MysqlTransaction.of(tx).hasSessionEnded;
  }

  async claim(
    { consumer, worker, limit, leaseMs, outside, exceptTopics = [] }: InboxClaim,
    now?: Instant,
  ): Promise<ClaimedMessage[]> {
    const { inbox } = this.#connections.tables;
    const at = clock(now);
    const hasSlot = exceptTopics.length === 0 ? true : sql`coalesce(d.topic, '') not in (${exceptTopics})`;
    const condition = sql`${isParked(consumer)} and d.queue_at <= ${at} and ${isFree(at)} and ${hasSlot}`;
    const due = { table: inbox, index: "queue", condition, order: "d.queue_at, d.id" };
    const session = this.#connections.session("claim messages", "relay");
    // An empty poll opens no transaction.
    if ((await findIds(session, due, 1)).length === 0) return [];
    const claimed = columns(
      "d.id",
      // Each claim has its own fence, even if the clock stands still.
      sql`greatest(${at}, coalesce(d.claimed_at, 0) + 1)`,
      ...MESSAGE_COLUMNS,
      "d.attempts",
      "d.max_attempts",
      "d.lapses + (d.leased_until is not null)",
      sql`(${at} - d.received_at) * 0.001`,
      "hex(d.body)",
      "d.headers",
    );
    return await session.atomically(async (tx) => {
      const messages = (await lockFirst(tx, due, limit, claimed))
        .map((row) => claimedMessageOf(row, worker, (column) => BigInt(String(column))));
      const lease = {
        claimed_by: worker,
        leased_until: sql`${at} + ${micros(leaseMs)}`,
        status: outside ? "claimed" : "parked",
      };
      const claims = messages.map(({ fence, lapses }) => ({
        id: BigInt(fence.id),
        claimed_at: fence.claimedAt,
        lapses,
      }));
      await writeRows(tx, inbox, claims.map((claim) => ({ ...claim, ...lease })));
      return messages;
    });
  }

  async open(tx: StorageTransaction, fence: Fence, timeoutMs: number): Promise<boolean> {
    const session = await this.#limited(tx, timeoutMs);
    return (await session.query(sql`${this.#selectHeld([fence])} for update`)).length > 0;
  }

  async renew(fences: readonly Fence[], leaseMs: number, now?: Instant): Promise<Set<string>> {
    if (fences.length === 0) return new Set();
    const { inbox } = this.#connections.tables;
    return await this.#connections.session("renew claims of messages", "relay").atomically(async (tx) => {
      // A locked row is protected by its own transaction, and needs no renewal.
      const rows = await lockRows(tx, inbox, fences.map(({ id }) => id), columns("d.id"), isHeldUnder(fences));
      const extend = sql`d.leased_until = greatest(d.leased_until, ${clock(now)} + ${micros(leaseMs)})`;
      await updateRows(tx, inbox, idsOf(rows), extend);
      return new Set(idsOf(rows.length === fences.length ? rows : await tx.query(this.#selectHeld(fences))));
    });
  }

  /** The server ends such sessions itself, after the `wait_timeout` of their transaction. */
  endStalled(): Promise<number> {
    return Promise.resolve(0);
  }

  async #limited(tx: StorageTransaction, timeoutMs: number): Promise<MysqlSession> {
    await MysqlTransaction.of(tx).limitTo(timeoutMs);
    return this.#connections.sessionOf("process a message", tx, "work");
  }

  #selectHeld(fences: readonly Fence[]): SqlText {
    const rows = byIds(this.#connections.tables.inbox, fences.map(({ id }) => id));
    return sql`select ${columns("d.id")} from ${rows} and ${isHeldUnder(fences)}`;
  }
}

function isHeldUnder(fences: readonly Fence[]): SqlText {
  return isHeld(fences.map(({ id, claimedBy, claimedAt }) => [id, claimedBy, claimedAt]));
}

function asConflict(error: unknown): never {
  const errno = errnoOf(error);
  throw errno === DEADLOCK || errno === LOCK_WAIT_TIMEOUT ? new LockConflict(error) : error;
}
