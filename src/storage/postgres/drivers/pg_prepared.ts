/**
 * Decides which of this library's statements a `pg` connection prepares, and under what names.
 *
 * A prepared statement belongs to one server session, and using one that is gone aborts the transaction, which may be
 * the application's. So a connection prepares only while both of these are known:
 *
 * - It leads directly to Postgres. The process id from its login then equals `pg_backend_pid()`; poolers invent theirs.
 * - Its statements still exist. The server's command tags show any DISCARD ALL or DEALLOCATE on the connection.
 */
import type { EventEmitter } from "node:events";
import { logger } from "../../../util/log.ts";
import { literalOf } from "../identifiers.ts";
import type { Parameter, Prepare, Row, Statement } from "./client.ts";
import { isPreparedElsewhere } from "./errors.ts";

const log = logger(["storage", "postgres"]);

/** Shows whether a connection is direct, if none of its other statements has. */
export const BACKEND_PID: Statement = {
  name: "owed_backend_pid",
  text: "select pg_backend_pid()::text",
  backendPidAt: 0,
};

/** `BACKEND_PID` costs a round trip, so it waits for this many statements, which short-lived callers do not reach. */
export const STATEMENTS_WORTH_A_CHECK = 16;

/** Bounds the server's memory for a connection that serves many schemas. */
export const MAX_STATEMENTS = 100;

/** The tags of commands that drop prepared statements, and of code that can do so without a tag of its own. */
const MAY_DROP = /^(?:DISCARD ALL|DEALLOCATE|DO$|CALL$)/;

interface PgClient {
  /** Emits protocol messages. Absent with pg-native, and on wrappers that forward only `query`. */
  readonly connection?: Partial<EventEmitter>;
  /** The process id that the login reported. */
  readonly processID?: unknown;
  /** False while a statement is running or queued. */
  readonly readyForQuery?: unknown;
}

/** By protocol handler, which a client shares with its proxies. */
const byConnection = new WeakMap<object, PreparedStatements>();

/** The pools on which a prepared statement vanished without a tag. Their other connections would lose theirs too. */
const forgetfulPools = new WeakSet<object>();

/** The prepared statements of a client, or undefined if the server's replies to it cannot be watched. */
export function preparedOn(client: object): PreparedStatements | undefined {
  const { connection } = client as PgClient;
  if (typeof connection?.prependListener !== "function") return undefined;
  let prepared = byConnection.get(connection);
  if (prepared === undefined) byConnection.set(connection, prepared = new PreparedStatements(client));
  return prepared;
}

/** The statements that this library has prepared on one connection. Ask it directly before each one is sent. */
export class PreparedStatements {
  readonly #client: PgClient;
  /** The connection's pool if a storage uses that, and otherwise the connection. */
  #pool: object = this;
  readonly #names = new Set<string>();
  /**
   * Keeps the names apart from those of another copy of this library, and of other connections: a PGlite server, as in
   * `prisma dev`, looks direct but gives all of them one session.
   */
  readonly #suffix = crypto.randomUUID().slice(0, 8);
  #isDirect: boolean | undefined;
  /** How many statements could have been prepared if `#isDirect` had been known. */
  #missed = 0;
  /** Final, because an application that resets its sessions does so all the time. */
  #isDropped = false;

  constructor(client: PgClient) {
    this.#client = client;
    // Ahead of pg's listeners, whose callbacks may send the next statement.
    client.connection!.prependListener!("commandComplete", ({ text }: { text: string }) => {
      if (this.#names.size > 0 && MAY_DROP.test(text)) this.#isDropped = true;
    });
  }

  /** Names the storage's pool from which the connection came. */
  belongsTo(pool: object): void {
    this.#pool = pool;
  }

  /** Whether the connection is known to lead directly to Postgres. */
  get isDirect(): boolean {
    return this.#isDirect === true;
  }

  /** Whether to send `BACKEND_PID` at the next opportunity. */
  get isCheckDue(): boolean {
    return this.#isDirect === undefined && this.#missed >= STATEMENTS_WORTH_A_CHECK;
  }

  /** Takes the result of any of our statements, in case it shows whether the connection is direct. */
  observe({ backendPidAt }: Statement, rows: readonly Row[]): void {
    if (this.#isDirect !== undefined || backendPidAt === undefined) return;
    const pid = rows[0]?.[backendPidAt];
    if (pid !== undefined) this.#isDirect = pid === String(this.#client.processID);
  }

  /** The name under which the driver should prepare a statement, if it should. `true` vouches for a pooler. */
  nameOf(statement: Statement, prepare: Prepare): string | undefined {
    if (prepare === false) return undefined;
    const name = `${statement.name}_${this.#suffix}`;
    return this.#admit(name, prepare === true) ? name : undefined;
  }

  /**
   * SQL that runs a statement with EXECUTE, so that it can share a message with other commands. Undefined if it is not
   * to be prepared. Even a pooler that tracks the driver's prepared statements loses these.
   *
   * Close the connection if the message fails: its PREPARE may or may not have run.
   */
  executionOf(statement: Statement, parameters: readonly Parameter[]): string | undefined {
    const name = `${statement.name}_${this.#suffix}_sql`;
    const isPrepared = this.#names.has(name);
    if (!this.#admit(name, false)) return undefined;
    const execute = `execute ${name}(${parameters.map(literalOf).join(", ")})`;
    // The text may end with a comment.
    return isPrepared ? execute : `prepare ${name} as ${statement.text}\n; ${execute}`;
  }

  /** Stops preparing. Call it when a wrapper around `query` has changed one of our statements. */
  stop(): void {
    this.#isDropped = true;
  }

  /** Takes the error of a prepared statement. Only a function can drop one unseen, and it will do so again. */
  onError(error: unknown): void {
    if (!isPreparedElsewhere(error) || forgetfulPools.has(this.#pool)) return;
    forgetfulPools.add(this.#pool);
    log.warn(
      "a pg connection lost its prepared statements, so its pool prepares no more of them. Set prepare: false on the " +
        "storage if a pooler or a function drops them",
    );
  }

  /** Whether the next statement may have this name. If so, it counts as prepared. */
  #admit(name: string, isVouchedFor: boolean): boolean {
    if (this.#isDirect === undefined && !isVouchedFor) this.#missed++;
    if (!isVouchedFor && !this.#isDirect || this.#isDropped) return false;
    if (forgetfulPools.has(this.#pool)) return false;
    // A statement that is still ahead of ours may be DISCARD ALL, as sent by a pool's `release` listener.
    if (this.#client.readyForQuery !== true) return false;
    if (this.#names.size < MAX_STATEMENTS) this.#names.add(name);
    return this.#names.has(name);
  }
}
