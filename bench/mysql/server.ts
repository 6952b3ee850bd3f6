import { queryOnce } from "../../tests/support/mysql.ts";
import { type MysqlServer, startMysql } from "../../tests/support/mysql_server.ts";
import { check } from "../harness/benchmark.ts";
import { seed } from "./owed.ts";

/** MySQL's own defaults for the settings that test servers lower. */
const DEFAULTS = [
  "--innodb-buffer-pool-size=128M",
  "--innodb-log-buffer-size=64M",
  "--innodb-log-writer-threads=ON",
  "--innodb-log-spin-cpu-pct-hwm=50",
];

/** A private server with durable commits and a binary log, started on first use. */
export class BenchServer implements AsyncDisposable {
  #server: Promise<MysqlServer> | undefined;

  /** Empties the tables, fires a backlog, and returns the database's URL. */
  async prepare(backlog: number): Promise<string> {
    const url = await this.#url();
    for (const table of ["biz", "effect", "owed_events", "owed_deliveries"]) await queryOnce(url, `truncate ${table}`);
    await seed(url, backlog);
    await queryOnce(url, "analyze table owed_events, owed_deliveries");
    return url;
  }

  /** Verifies that n transactions each stored a business row, an event and a delivery. */
  async checkFired(n: number): Promise<void> {
    const counts = await this.#row(
      "select (select count(*) from biz), (select count(*) from owed_events), (select count(*) from owed_deliveries)",
    );
    check(counts.every((count) => Number(count) === n), `${counts} rows, events and deliveries for ${n} fires`);
  }

  /** Verifies that n deliveries succeeded at their first attempt, and that no job wrote its effect twice. */
  async checkDrained(n: number, effects: number): Promise<void> {
    const [all, once] = await this.#row(
      "select count(*), sum(status = 'succeeded' and attempts = 1) from owed_deliveries",
    );
    check(Number(all) === n && Number(once) === n, `${once} of ${all} deliveries succeeded once, for ${n} events`);
    const [written, jobs] = await this.#row("select count(*), count(distinct job) from effect");
    check(Number(written) === effects && Number(jobs) === effects, `${written} effects for ${jobs} of ${effects} jobs`);
  }

  async #row(sql: string): Promise<unknown[]> {
    const [row] = await queryOnce(await this.#url(), sql);
    return Object.values(row!);
  }

  async #url(): Promise<string> {
    return (await (this.#server ??= start())).url;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#server)?.[Symbol.asyncDispose]();
  }
}

async function start(): Promise<MysqlServer> {
  await using stack = new AsyncDisposableStack();
  const server = stack.use(await startMysql({ isDurable: true, options: DEFAULTS }));
  await queryOnce(server.url, "create table biz (id bigint, note text)");
  await queryOnce(server.url, "create table effect (job bigint, note text)");
  await seed(server.url, 0);
  stack.move();
  return server;
}
