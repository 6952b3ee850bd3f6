import { check } from "../harness/benchmark.ts";
import { openTables } from "../harness/tables.ts";
import type { Run } from "./run.ts";

/** Fires n jobs from a child process, each in a transaction with a business row. Returns jobs per second. */
export async function fire(run: Run, n: number): Promise<number> {
  await run.db.settle();
  await using child = run.start("fire_child.ts", n);
  const { perSecond } = JSON.parse(await child.line("perSecond"));
  await using tables = openTables(run.db.url);
  const [rows] = await tables.numbers("select count(distinct id) from biz");
  const [owed] = await tables.numbers(run.peer.unsettled);
  check(rows === n && owed === n * run.shape.receivers, `${rows} rows and ${owed} jobs written for ${n}`);
  return perSecond;
}
