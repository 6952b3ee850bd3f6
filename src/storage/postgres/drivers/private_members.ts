/**
 * Checks that a Postgres driver still has the private members on which this library's safeguards rely. A new release
 * may rename one, which would silently disable a safeguard. `checkMembers` logs each missing member with its
 * consequence. Nothing here sends a statement.
 */
import type { EventEmitter } from "node:events";
import { checkMembers } from "../../../util/lost_guards.ts";
import { isPromise } from "../../../util/realm.ts";

const UNAWAITED_WRITE = "an event can commit without a write that nobody awaited";
const INNER_END = "a COMMIT or ROLLBACK inside a joined transaction can go unnoticed";
const SILENT_SOCKET = "a silent connection can keep the process from exiting";

/** Checks the driver of a postgres.js or Bun.sql client, on a lazy query that is never started. */
export function checkTemplateClient(sql: object): void {
  let sample: unknown;
  try {
    sample = (sql as (strings: TemplateStringsArray) => unknown)`select 1`;
  } catch {
    // A wrapper need not support templates, because the storage calls only its methods.
    return;
  }
  checkQuery(sql, sample);
}

/** Checks a query of a postgres.js or Bun.sql client or transaction. */
export function checkQuery(sql: object, query: unknown): void {
  if (!isDriverQuery(query)) return;
  if ("beginDistributed" in sql) return checkBunQuery(query);
  const needs = (consequence: string, ...names: string[]): void =>
    checkMembers("postgres.js", consequence, Object.fromEntries(names.map((name) => [`Query.${name}`, name in query])));
  checkMembers("postgres.js", UNAWAITED_WRITE, { "queries that extend Promise": isPromise(query) });
  needs(UNAWAITED_WRITE, "executed", "strings");
  needs(INNER_END, "executed", "strings", "args", "handle", "handler");
  needs("a handler's statement can hang after a silent failover", "executed", "reject");
  // Only version 3 needs the remaining guards. A wrapper may hide version 4's `batch`, but not its queries' `signal`.
  if ("batch" in sql || "signal" in query) return;
  needs("a transaction that was rolled back can appear committed", "strings", "handle", "handler", "resolve", "reject");
  needs("a statement can be sent again after its transaction has ended", "handle", "handler", "cancelled", "reject");
  needs("a connection that is lost while it opens can crash the process", "handle", "canceller", "reject");
  needs("a statement can hang after its transaction or connection has ended", "executed", "state", "reject");
}

/** A wrapper may return a promise of its own, which says nothing about the driver. `simple` is a public method. */
function isDriverQuery(value: unknown): value is object {
  return "simple" in (Object.getPrototypeOf(Object(value)) ?? {});
}

/** The key of a query's field. Bun.sql has the same fields as postgres.js, under symbols. */
export function fieldKey(query: object, name: string): PropertyKey | undefined {
  return Reflect.ownKeys(query).find((key) => (typeof key === "symbol" ? key.description : key) === name);
}

function checkBunQuery(query: object): void {
  checkMembers("Bun.sql", UNAWAITED_WRITE, { "queries that extend Promise": isPromise(query) });
  checkMembers("Bun.sql", "a running query can be mistaken for one that nobody awaited", {
    "Query.active": "active" in query,
    "Query[inspect.custom]": Symbol.for("nodejs.util.inspect.custom") in query,
  });
  checkMembers("Bun.sql", INNER_END, {
    "Query.resolve": "resolve" in query,
    "Query.handler": fieldKey(query, "handler") !== undefined,
    "Query.strings": fieldKey(query, "strings") !== undefined,
    "Query.values": fieldKey(query, "values") !== undefined,
  });
}

/** Checks a `pg` pool. A wrapper that forwards only the public members is skipped. */
export function checkPgPool(pool: object): void {
  if (!("newClient" in pool)) return;
  checkMembers("pg", SILENT_SOCKET, { "Pool._clients": Array.isArray(Reflect.get(pool, "_clients")) });
}

interface PgClient {
  readonly connection?: Partial<EventEmitter> & { readonly stream?: { readonly destroy?: unknown } };
}

const checkedClients = new WeakSet<object>();

/** Checks a connected `pg` client. Wrappers and pg-native never expose the protocol, and are skipped. */
export function checkPgClient(client: object): void {
  if (checkedClients.has(client) || !("connectionParameters" in client) || "native" in client) return;
  checkedClients.add(client);
  const { connection } = client as PgClient;
  // pg listens to these events itself, so one without a listener has been renamed.
  const emits = (event: string): boolean => (connection?.listenerCount?.(event) ?? 0) > 0;
  checkMembers("pg", INNER_END, {
    "Client.connection's commandComplete event": emits("commandComplete"),
    "Client.connection's errorMessage event": emits("errorMessage"),
    "Client.connection's readyForQuery event": emits("readyForQuery"),
  });
  checkMembers("pg", SILENT_SOCKET, { "Client.connection.stream": typeof connection?.stream?.destroy === "function" });
}
