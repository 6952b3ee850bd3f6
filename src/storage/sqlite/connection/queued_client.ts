import { realTimers } from "../../../util/clock.ts";
import { withTimeout } from "../../../util/timeout.ts";
import type { DatabaseLocation } from "../drivers/client.ts";
import { clientOf, type LibsqlClient, type LibsqlStatement, type LibsqlTransaction } from "../drivers/libsql.ts";
import { LocalLibsql } from "../drivers/libsql_local.ts";
import { failureCauseOf } from "../../../util/failure_policy.ts";
import { type SqliteAccess, sqliteAccessOf } from "../../connection/boundaries.ts";
import { unavailable } from "../../connection/errors.ts";
import { codeOf } from "../drivers/errors.ts";
import { retryWhileBusy } from "./retry.ts";
import { type Leave, sharedByClient, sharedByFile, type WriteQueue } from "./write_queue.ts";

/** Limits the wait in the queue. Otherwise a transaction that awaits a write queued behind it would never end. */
const QUEUE_TIMEOUT_MS = 30_000;

const UNQUEUED = Symbol("unqueued");

/**
 * Wraps a `@libsql/client` client so that its writes wait for the write lock without blocking the event loop. Use the
 * result everywhere: for your own statements, for your ORM and for `libsqlStorage`.
 *
 * On an unwrapped file client, a write that overlaps an open transaction of the same process freezes the process,
 * fails with `SQLITE_BUSY`, and can make the driver lose later writes. A client of a server is returned unchanged.
 *
 * Queries do not wait. A write rejects with `DatabaseUnreachable`, having written nothing, after 30 seconds in this
 * process's write queue or 10 seconds waiting for the lock.
 *
 * @throws {TypeError} when `client` is not a libSQL client
 *
 * @example A plain write during a transaction
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { queuedClient } from "@owed/outbox/libsql";
 *
 * const client = queuedClient(createClient({ url: "file:shop.db", timeout: 5000 }));
 * await client.execute("create table if not exists visits (path text)");
 *
 * const tx = await client.transaction("write");
 * const visit = client.execute("insert into visits values ('/')"); // waits for the commit
 * await tx.commit();
 * console.log((await visit).rowsAffected); // 1
 * client.close();
 * ```
 */
export function queuedClient<Client extends LibsqlClient>(client: Client): Client {
  if (typeof client === "function") {
    throw new TypeError("Cannot queue a function: pass the client itself, as in queuedClient(createClient(...))");
  }
  if (clientOf(client).protocol !== "file" || unqueued(client) !== client) return client;
  const queued = new QueuedClient(client);
  return new Proxy(client, {
    get(target, property) {
      if (property === UNQUEUED) return target;
      const value: unknown = Reflect.get(target, property, target);
      if (typeof value !== "function" || property === "constructor") return value;
      if (property === "execute" || property === "batch" || property === "transaction") {
        return queued[property].bind(queued);
      }
      if (property !== "executeMultiple" && property !== "migrate") return value.bind(target);
      return (...args: unknown[]) => queued.standalone(() => Reflect.apply(value, target, args));
    },
  });
}

/** The client behind `queuedClient`, or the argument itself. The storage enters the queue on its own. */
export function unqueued<Client extends object>(client: Client): Client {
  return (client as { [UNQUEUED]?: Client })[UNQUEUED] ?? client;
}

type Mode = Parameters<LibsqlClient["transaction"]>[0];

/** The methods that `queuedClient` replaces. A write waits in the write queue, then retries until it has the lock. */
class QueuedClient {
  readonly #client: LibsqlClient;
  readonly #driver: LocalLibsql<LibsqlTransaction>;
  #locating: Promise<DatabaseLocation> | undefined;
  #address = ":memory:";

  constructor(client: LibsqlClient) {
    this.#client = client;
    this.#driver = new LocalLibsql(client);
  }

  async execute(given: string | LibsqlStatement, args?: LibsqlStatement["args"]): Promise<unknown> {
    const statement = typeof given === "string" ? { sql: given, args: args ?? [] } : given;
    const kind = kindOf(statement);
    if (kind === "read") return await this.#retry(() => this.#client.execute(statement));
    if (kind === "standalone") return await this.standalone(() => this.#client.execute(statement));
    return (await this.#write(() => this.#driver.write([statement])))[0];
  }

  async batch(statements: LibsqlStatement[], mode?: Mode): Promise<unknown> {
    const isRead = mode !== "write" && statements.every((statement) => kindOf(statement) === "read");
    if (isRead) return await this.#retry(() => this.#client.batch(statements, mode));
    return await this.#write(() => this.#driver.write(statements));
  }

  /** A deferred transaction also locks at once: its first write could not wait without blocking. */
  transaction(mode?: Mode): Promise<LibsqlTransaction> {
    if (mode === "read") return this.#retry(() => this.#client.transaction(mode));
    return this.#write(() => this.#driver.transaction());
  }

  /**
   * Runs a call that cannot be put in a transaction, once the lock is free. It may partly succeed, so is not retried.
   */
  standalone<R>(call: () => Promise<R>): Promise<R> {
    return this.#enqueue(async () => {
      // Wait for the lock by taking it and releasing it again.
      await this.#retry(async () => (await this.#driver.transaction()).close()).catch((error) => {
        // Other errors need not affect the call: a read-only connection still accepts pragmas.
        if (failureCauseOf(error) === "locked") throw error;
      });
      try {
        return await call();
      } catch (error) {
        // Another process took the lock first. This connection would now lose later writes; see `libsql_local.ts`.
        if (codeOf(error) === "SQLITE_BUSY") this.#driver.reconnect();
        throw error;
      }
    });
  }

  #write<R>(attempt: () => Promise<R>): Promise<R> {
    return this.#enqueue((queue) =>
      this.#retry(() => {
        queue.rests?.onLocking();
        return attempt();
      })
    );
  }

  #retry<R>(attempt: () => Promise<R>): Promise<R> {
    return retryWhileBusy(attempt, (waitedMs, cause) => this.#timedOut(waitedMs, cause));
  }

  async #enqueue<R>(work: (queue: WriteQueue) => Promise<R>): Promise<R> {
    const location = await (this.#locating ??= this.#retry(() => this.#driver.locate()).catch((error) => {
      this.#locating = undefined;
      throw error;
    }));
    if (location.kind === "file") this.#address = location.path;
    const file = location.kind === "file" ? sharedByFile(location.path) : undefined;
    const { queue } = file?.shared ?? sharedByClient(this.#client);
    let leave: Leave | undefined;
    try {
      // Inside `joining`, this task already holds the queue.
      if (!queue.isHeldByCaller) leave = await this.#enter(queue);
      return await work(queue);
    } finally {
      leave?.();
      file?.release();
    }
  }

  #enter(queue: WriteQueue): Promise<Leave> {
    if (!queue.isHeld) return queue.enter();
    const entering = queue.enter();
    return withTimeout(entering, QUEUE_TIMEOUT_MS, () => {
      // A waiter cannot be removed from the queue, so it leaves as soon as its turn comes.
      entering.then((leave) => leave(), () => {});
      throw this.#timedOut(QUEUE_TIMEOUT_MS);
    }, realTimers);
  }

  #timedOut(waitedMs: number, cause?: unknown): Error {
    const seconds = Math.round(waitedMs / 1000);
    return unavailable(
      "locked",
      `Cannot use the database at ${this.#address}: it stayed locked for ${seconds} s, and nothing ` +
        "was written; keep transactions short, and inside one write through the transaction instead of the client",
      this.#address,
      cause,
    );
  }
}

/** Classifies a statement in any form that the driver accepts. */
function kindOf(statement: string | [string, unknown?] | LibsqlStatement): SqliteAccess {
  const sql = typeof statement === "string" ? statement : Array.isArray(statement) ? statement[0] : statement.sql;
  return sqliteAccessOf(sql);
}
