import { types } from "node:util";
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

/** Leads from a queued client, also through an application's proxy, to its `ClientQueue`. */
const QUEUE = Symbol.for("owed.clientQueue");

const queues = new WeakMap<object, ClientQueue>();

/**
 * Wraps a `@libsql/client` client so that its writes wait for the write lock without blocking the event loop.
 * `libsqlStorage` queues the file client that it is given, so you need this only for another client of that file, or to
 * make a client in memory wait instead of fail.
 *
 * On an unqueued file client, a write that overlaps an open transaction of the same process freezes the process,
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
  if (clientOf(client).protocol !== "file" || isQueued(client)) return client;
  return withMembers(client, queueOf(client).members);
}

/** Whether the client's writes wait in the write queue. */
export function isQueued(client: LibsqlClient): boolean {
  return Reflect.get(client, QUEUE) !== undefined;
}

/** Returns the one `ClientQueue` of a local client, whether or not the client is queued yet. */
export function queueOf(client: LibsqlClient): ClientQueue {
  const queue: ClientQueue = Reflect.get(client, QUEUE) ?? queues.get(client) ?? new ClientQueue(client);
  queues.set(client, queue);
  return queue;
}

type Members = Map<PropertyKey, unknown>;
type Mode = Parameters<LibsqlClient["transaction"]>[0];

/** A view of the client in which `members` take the place of its own. */
function withMembers<Client extends object>(client: Client, members: Members): Client {
  return new Proxy(client, {
    get(target, property) {
      const value: unknown = members.get(property) ?? Reflect.get(target, property, target);
      return typeof value === "function" && property !== "constructor" ? value.bind(target) : value;
    },
  });
}

/** Queues one client's writes. A write waits in the write queue, then retries until it has the lock. */
export class ClientQueue {
  /** The client with the driver's own methods. The storage uses this, because it enters the queue on its own. */
  readonly unqueued: LibsqlClient;
  /** What a queued client has in place of the driver's members. */
  readonly members: Members = new Map<PropertyKey, unknown>([[QUEUE, this]]);
  /** The members that `install` has replaced. */
  readonly #originals: Members = new Map();
  readonly #client: LibsqlClient;
  readonly #driver: LocalLibsql<LibsqlTransaction>;
  #locating: Promise<DatabaseLocation> | undefined;
  #address = ":memory:";

  constructor(client: LibsqlClient) {
    this.#client = client;
    this.unqueued = withMembers(client, this.#originals);
    this.#driver = new LocalLibsql(this.unqueued);
    for (const name of ["execute", "batch", "transaction"] as const) this.members.set(name, this[name].bind(this));
    for (const name of ["executeMultiple", "migrate"]) {
      if (Reflect.get(client, name) === undefined) continue;
      this.members.set(name, (...args: unknown[]) => this.standalone(() => Reflect.get(this.unqueued, name)(...args)));
    }
  }

  /**
   * Replaces the methods of the client itself, so that an ORM which already holds it is queued too. Returns false if
   * the client is frozen, or is a proxy, whose methods could call their own replacements.
   */
  install(): boolean {
    const client = this.#client;
    if (isQueued(client)) return true;
    if (types.isProxy(client) || !Object.isExtensible(client)) return false;
    for (const [name, value] of this.members) {
      this.#originals.set(name, Reflect.get(client, name));
      Object.defineProperty(client, name, { value, writable: true, configurable: true });
    }
    return true;
  }

  async execute(given: string | LibsqlStatement, args?: LibsqlStatement["args"]): Promise<unknown> {
    const statement = typeof given === "string" ? { sql: given, args: args ?? [] } : given;
    const kind = kindOf(statement);
    if (kind === "read") return await this.#retry(() => this.unqueued.execute(statement));
    if (kind === "standalone") return await this.standalone(() => this.unqueued.execute(statement));
    return (await this.#write(() => this.#driver.write([statement])))[0];
  }

  async batch(statements: LibsqlStatement[], mode?: Mode): Promise<unknown> {
    const isRead = mode !== "write" && statements.every((statement) => kindOf(statement) === "read");
    if (isRead) return await this.#retry(() => this.unqueued.batch(statements, mode));
    return await this.#write(() => this.#driver.write(statements));
  }

  /** A deferred transaction also locks at once: its first write could not wait without blocking. */
  transaction(mode?: Mode): Promise<LibsqlTransaction> {
    if (mode === "read") return this.#retry(() => this.unqueued.transaction(mode));
    return this.#write(() => this.#driver.transaction());
  }

  /**
   * Runs a call that cannot be put in a transaction, once the lock is free. It may partly succeed, so is not retried.
   */
  standalone<R>(call: () => Promise<R>): Promise<R> {
    return this.#enqueue(async (queue) => {
      // Wait for the lock by taking it and releasing it again.
      await this.#retry(async () => (await this.#driver.transaction()).close(), queue).catch((error) => {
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
      }, queue)
    );
  }

  /** `held` is the queue, for a write. */
  #retry<R>(attempt: () => Promise<R>, held?: WriteQueue): Promise<R> {
    // A write inside one of the storage's transactions has not entered the queue, so cannot lend it.
    const beforeRetry = held && !held.isHeldByCaller ? () => held.lend() : undefined;
    return retryWhileBusy(attempt, (waitedMs, cause) => this.#timedOut(waitedMs, cause), { beforeRetry });
  }

  async #enqueue<R>(work: (queue: WriteQueue) => Promise<R>): Promise<R> {
    const location = await (this.#locating ??= this.#retry(() => this.#driver.locate()).catch((error) => {
      this.#locating = undefined;
      throw error;
    }));
    if (location.kind === "file") this.#address = location.path;
    const file = location.kind === "file" ? sharedByFile(location.path) : undefined;
    const { queue } = file?.shared ?? sharedByClient(this.unqueued);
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
