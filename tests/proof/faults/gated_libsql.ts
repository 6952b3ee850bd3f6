import type { Client, InStatement, ResultSet, Transaction } from "@libsql/client";
import type { Phase } from "../../support/postgres_wire.ts";

/** Called before and after every statement. */
export type StatementListener = (sql: string, phase: Phase) => unknown;

/** Wraps a file client to report each statement to a listener. */
export function gatedLibsql(client: Client, heard: StatementListener): Client {
  return new Proxy(client, {
    get(target, property) {
      if (property === "execute") {
        return (statement: InStatement) => runReported(statement, heard, () => target.execute(statement));
      }
      if (property === "executeMultiple") {
        return (sql: string) => runReported(sql, heard, () => target.executeMultiple(sql));
      }
      if (property === "transaction") {
        return async (mode: "write" | "deferred") => gatedTransaction(await target.transaction(mode), heard);
      }
      if (property === "batch") {
        return () => Promise.reject(new Error("Unexpected batch(): file databases use transactions"));
      }
      return bound(target, property);
    },
  });
}

function gatedTransaction(tx: Transaction, heard: StatementListener): Transaction {
  const execute = (statement: InStatement) => runReported(statement, heard, () => tx.execute(statement));
  return new Proxy(tx, {
    get(target, property) {
      if (property === "execute") return execute;
      if (property === "executeMultiple") {
        return (sql: string) => runReported(sql, heard, () => target.executeMultiple(sql));
      }
      if (property === "commit") return () => runReported("commit", heard, () => target.commit());
      if (property === "batch") {
        return async (statements: InStatement[]) => {
          const results: ResultSet[] = [];
          for (const statement of statements) results.push(await execute(statement));
          return results;
        };
      }
      return bound(target, property);
    },
  });
}

async function runReported<R>(
  statement: InStatement,
  heard: StatementListener,
  run: () => Promise<R>,
): Promise<R> {
  const sql = typeof statement === "string" ? statement : statement.sql;
  heard(sql, "before");
  const result = await run();
  heard(sql, "after");
  return result;
}

function bound(target: object, property: PropertyKey): unknown {
  const value: unknown = Reflect.get(target, property, target);
  return typeof value === "function" ? value.bind(target) : value;
}
