import { WorkFailed } from "../../errors.ts";
import type { Instant } from "../../util/instant.ts";
import type { ClaimedMessage, InboxClaim, InboxMessage, StorageInbox } from "../inbox.ts";
import { byId } from "../shared/claimed.ts";
import type { Fence } from "../settlement.ts";
import { claimedMessageOf, SqlInbox } from "../sql/inbox.ts";
import { mayBeOutage } from "../shared/errors.ts";
import { failureCauseOf } from "../../util/failure_policy.ts";
import type { StorageTransaction } from "../storage.ts";
import type { Row } from "./drivers/client.ts";
import type { Database } from "./connection/database.ts";
import { isExpired, isReplyTooLarge } from "./drivers/errors.ts";
import { arrayOf, instant } from "./rows.ts";
import type { SqliteRunner } from "./runner.ts";
import { SqliteTransaction } from "./transaction.ts";
import { fencesText, microseconds } from "./values.ts";

/** The consumers' inbox on SQLite. */
export class SqliteInbox extends SqlInbox implements StorageInbox {
  readonly #runner: SqliteRunner;
  readonly #database: Database<unknown>;

  constructor(runner: SqliteRunner, database: Database<unknown>) {
    super(runner);
    this.#runner = runner;
    this.#database = database;
  }

  // The timeout is unused: statements run on the JavaScript thread, and the caller limits the transaction's duration.
  async begin(
    tx: StorageTransaction,
    { consumer, messageId, topic, version, key }: InboxMessage,
    _timeoutMs: number,
    now: Instant | null = null,
  ): Promise<boolean> {
    const { beginMessage, beginMessageAt } = this.#database.sql;
    const parts = [consumer, messageId, topic, version === null ? null : BigInt(version), key];
    const statement = now === null
      ? { sql: beginMessage, args: parts }
      : { sql: beginMessageAt, args: [...parts, now] };
    return await this.#runner.inside(tx, (within) => within.change(statement)) > 0;
  }

  /** Throws if a statement failed. Unlike Postgres, SQLite would commit the rest of the transaction. */
  async confirm(tx: StorageTransaction): Promise<void> {
    const { failure } = SqliteTransaction.of(tx).state;
    if (failure) throw new WorkFailed(failure.cause);
    if (this.#database.location?.kind !== "remote") return;
    // At COMMIT an expired stream looks like an outage, and a slow handler would be retried without limit.
    await this.#runner.inside(tx, (within) => within.run([{ sql: "select 1", args: [] }])).catch((error) => {
      // Other errors are not the handler's failure; the commit reports them.
      if (isExpired(error)) throw new WorkFailed(error);
    });
  }

  outageOf(tx: StorageTransaction): Error | undefined {
    const error = this.#database.translateError(SqliteTransaction.of(tx).databaseFailure);
    // A slow statement would time out on every attempt.
    return mayBeOutage(error) && failureCauseOf(error) !== "noReply" ? error as Error : undefined;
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
        return claimedOf(rows!, worker);
      } catch (error) {
        // The server aborts an oversized batch before its COMMIT, so nothing was claimed.
        if (!isReplyTooLarge(error) || size <= 1) throw error;
      }
    }
  }

  async open(tx: StorageTransaction, { id, claimedBy, claimedAt }: Fence, _timeoutMs: number): Promise<boolean> {
    const statement = { sql: this.#database.sql.openMessage, args: [BigInt(id), claimedBy, claimedAt] };
    const [rows] = await this.#runner.inside(tx, (within) => within.run([statement]));
    return rows!.length > 0;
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

  endStalled(): Promise<number> {
    return Promise.resolve(0);
  }
}

/** Decodes the rows of `claimMessages` and restores queue order, which RETURNING does not guarantee. */
function claimedOf(rows: readonly Row[], worker: string): ClaimedMessage[] {
  const claimed = rows.map((row) => {
    const columns = arrayOf(row);
    const [age, availableAt] = columns.slice(10);
    const message = claimedMessageOf(columns.toSpliced(10, 2, Number(age) / 1000, row.body), worker, instant);
    return { message, availableAt: instant(availableAt) };
  });
  claimed.sort((a, b) => Number(a.availableAt - b.availableAt) || byId(a.message.fence.id, b.message.fence.id));
  return claimed.map(({ message }) => message);
}
