import { boundaryIn, maySetSavepoint } from "../../connection/boundaries.ts";
import { callObserved, type DriverConnection, statementTextOf } from "../drivers/mysql2.ts";
import type { ManagedTransaction } from "./managed_transaction.ts";

/** Methods that end the session or hand the connection to another user. */
const RESERVED: ReadonlySet<PropertyKey> = new Set(
  ["release", "end", "destroy", "close", "reset", "changeUser", Symbol.dispose, Symbol.asyncDispose],
);

/** Methods that run statements through `this`. They stay unbound, so that those statements pass through the proxy. */
const INDIRECT: ReadonlySet<PropertyKey> = new Set(["beginTransaction", "commit", "rollback", "promise"]);

/**
 * The property through which a guarded connection returns its scope. A `WeakMap` would keep each transaction in memory
 * for too long; see "Memory" in docs/contributing/delivery.md.
 */
export const SCOPE = Symbol("scope");

/**
 * Wraps a transaction's connection for the application. Reports each statement's outcome, and throws once the
 * transaction has ended, when the connection may already serve another one.
 *
 * @param scope the `MysqlTransaction` that hands out this connection
 * @param refusal returns the message to throw, or null while the connection may be used
 */
export function guardConnection(tx: ManagedTransaction, scope: object, refusal: () => string | null): DriverConnection {
  const { connection } = tx;

  function requireUsable(text: string): void {
    const message = refusal();
    if (message !== null) throw new TypeError(message);
    const command = boundaryIn(text, "mysql");
    if (command !== undefined) throw reserved(`run "${command}" in`);
  }

  const observed = (method: "query" | "execute") => (...args: unknown[]): unknown => {
    const text = statementTextOf(args);
    requireUsable(text);
    tx.hadForeignSavepoints ||= maySetSavepoint(text, "mysql");
    tx.runningStatements++;
    const report = tx.observe(text);
    const onEnd = (error: unknown): void => {
      tx.runningStatements--;
      report(error);
    };
    try {
      return callObserved((...all) => connection[method](...all), args, onEnd);
    } catch (error) {
      // The driver rejected the values before sending them. That prevents the commit like any other failed statement.
      onEnd(error);
      throw error;
    }
  };
  const query = observed("query");
  const execute = observed("execute");

  // The driver's prepared statement would bypass the proxy, so its `execute` is replaced.
  function prepare(statement: unknown, callback: (error: unknown, prepared?: object) => void): unknown {
    requireUsable(statementTextOf([statement]));
    return Reflect.get(connection, "prepare").call(connection, statement, (error: unknown, prepared: object) => {
      if (error) return callback(error);
      callback(null, Object.assign(Object.create(prepared), { execute: execute.bind(null, statement) }));
    });
  }

  return new Proxy(connection, {
    get(target, property) {
      if (property === SCOPE) return scope;
      if (property === "query") return query;
      if (property === "execute") return execute;
      if (property === "prepare") return prepare;
      const value: unknown = Reflect.get(target, property);
      if (typeof value !== "function" || property === "constructor" || INDIRECT.has(property)) return value;
      if (!RESERVED.has(property)) return value.bind(target);
      return () => {
        throw reserved(`call ${String(property)}() on`);
      };
    },
  });
}

function reserved(action: string): TypeError {
  return new TypeError(
    `Cannot ${action} this transaction: the outbox begins and ends it; undo a part of it with a savepoint`,
  );
}
