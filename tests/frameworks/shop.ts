import assert from "node:assert/strict";
import postgres, { type Sql } from "postgres3";
import { run } from "../install/project.ts";
import { freshDatabase } from "../support/databases.ts";
import { waitFor } from "../support/wait_for.ts";

export interface ShopDatabase extends AsyncDisposable {
  readonly url: string;
  readonly sql: Sql;
  /** Waits until exactly this many deliveries have succeeded. */
  delivered(count: number): Promise<unknown>;
}

/** Creates a database with an `orders` table, and migrates it with the application's `owed` command. */
export async function shopDatabase(cwd: string, ...args: string[]): Promise<ShopDatabase> {
  await using cleanup = new AsyncDisposableStack();
  const { url } = cleanup.use(await freshDatabase());
  const sql = cleanup.adopt(postgres(url, { max: 1 }), (sql) => sql.end());
  await sql`create table orders (item text not null)`;
  await run(cwd, "env", `DATABASE_URL=${url}`, "node_modules/.bin/owed", "migrate", ...args);
  const delivered = (count: number) =>
    waitFor(async () => (await sql`select 1 from owed.every_delivery where status = 'succeeded'`).length === count, {
      what: `${count} successful deliveries`,
    });
  return Object.assign(cleanup.move(), { url, sql, delivered });
}

export async function placeOrder(origin: string, item: string): Promise<void> {
  const response = await fetch(`${origin}/orders`, { method: "POST", body: JSON.stringify({ item }) });
  assert.equal(response.status, 201, await response.text());
}
