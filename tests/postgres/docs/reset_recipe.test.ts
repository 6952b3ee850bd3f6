/** Runs the recipe for `resetOutbox` in docs/guides/testing.md, as copied, under plain `bun test`. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import postgres from "postgres";
import { createOutbox, event, fire } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { root } from "../../support/doc_pages.ts";
import { runtimePath, startExecutable } from "../../support/processes.ts";
import { readText } from "../../support/source_files.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const RECIPE = /^```ts file=orders\.test\.ts\n([^]*?)^```$/m.exec(readText("docs/guides/testing.md"))![1]!;

const APPLICATION = `
import { createOutbox, event, fire, receiver } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";

export const OrderPlaced = event<{ orderId: number }>("orders.placed");
export const outbox = createOutbox({
  storage: postgresStorage(process.env.DATABASE_URL),
  receivers: [receiver(OrderPlaced, "receipt", () => {})],
});
export const placeOrder = (orderId: number) => outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId })));`;

/** Runs the recipe in a new project, whose `.env` names `liveUrl`. `variables` are set as a test script would. */
async function bunTest(liveUrl: string, ...variables: string[]): Promise<{ code: number | null; output: string }> {
  using cleanup = new DisposableStack();
  const cwd = cleanup.adopt(mkdtempSync(join(tmpdir(), "owed-recipe-")), (path) => rmSync(path, { recursive: true }));
  mkdirSync(join(cwd, "node_modules/@owed"), { recursive: true });
  symlinkSync(root, join(cwd, "node_modules/@owed/outbox"));
  writeFileSync(join(cwd, ".env"), `DATABASE_URL=${liveUrl}\n`);
  writeFileSync(join(cwd, "app.ts"), APPLICATION);
  writeFileSync(join(cwd, "orders.test.ts"), RECIPE);
  const command = [runtimePath("bun"), "test", `--timeout=${HANG_LIMIT_MS}`];
  await using run = startExecutable("env", {
    cwd,
    args: ["-u", "DATABASE_URL", "-u", "NODE_ENV", ...variables, ...command],
  });
  const { code } = await run.exited;
  return { code, output: run.stderr.join("\n") };
}

it("the recipe for resetOutbox leaves the database in .env alone, and passes on the tests' database", async () => {
  await using live = await freshDatabase();
  await using tests = await freshDatabase("", "_test");
  const Paid = event<{ orderId: number }>("orders.paid");
  const storage = backendOf(postgresStorage(live.url, { driver: postgres }));
  await using outbox = createOutbox({ storage, receivers: [], events: [Paid] });
  await storage.migrate();
  await outbox.transaction((tx) => fire(tx, Paid({ orderId: 1 })));
  const liveEvents = async (): Promise<string[]> => (await storage.findEvents({})).map(({ name }) => name);

  const refused = await bunTest(live.url);
  assert.deepEqual(await liveEvents(), ["orders.paid"]);
  assert.equal(refused.code, 1);
  assert.match(refused.output, /Use a database whose name ends in _test, not postgres:/);

  const passed = await bunTest(live.url, `DATABASE_URL=${tests.url}`);
  assert.equal(passed.code, 0, passed.output);
  assert.match(passed.output, /\b2 pass/);
  assert.deepEqual(await liveEvents(), ["orders.paid"]);
});

it("the recipe for resetOutbox does not migrate the database in .env", async () => {
  await using live = await freshDatabase();
  assert.equal((await bunTest(live.url)).code, 1);
  await using cleanup = new AsyncDisposableStack();
  const sql = cleanup.adopt(postgres(live.url, { max: 1 }), (client) => client.end());
  assert.deepEqual([...await sql`select nspname from pg_namespace where nspname = 'owed'`], []);
});
