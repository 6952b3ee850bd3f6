/** Runs transactions on postgres.js without setting up logging, and prints their outcomes. */
import process from "node:process";
import type { TransactionSql } from "postgres3";
import { outbox } from "./app.ts";

for (const text of ["select 1", "select 1 / 0", "select 2"]) {
  const running = outbox.transaction(async (tx) => void await (tx.client as TransactionSql).unsafe(text));
  console.log(await running.then(() => "committed", (error) => error.message));
}
process.exit();
