// tests/frameworks/test_isolation.test.ts runs the real pg-transactional-tests.
import assert from "node:assert/strict";
import { env } from "node:process";
import { it } from "node:test";
import { Pool } from "pg";
import { createOutbox, fire, joinTransaction } from "../../../mod.ts";
import { assertFired } from "../../../src/testing/assert_fired.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { onOrder, order, OrderPlaced } from "../../suite/outbox/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";

const SAVEPOINTS = { begin: "savepoint test", commit: "release test", rollback: "rollback to test; release test" };

async function open(stack: AsyncDisposableStack, max: number) {
  const { url, schema } = stack.use(await freshSchema(postgresUrls().at(-1)!.url));
  const pool = stack.adopt(new Pool({ connectionString: url, max, idleTimeoutMillis: 0 }), (pool) => pool.end());
  const receivers = [onOrder("stock", async (_, ctx) => void await ctx.transaction())];
  const outbox = stack.use(createOutbox({ storage: postgresStorage(pool, { schema }), receivers }));
  await outbox.storage.migrate();
  const client = await pool.connect();
  await client.query("begin");
  return { outbox, client };
}

/** Returns an outbox whose only connection is in a transaction, and replaces statements by their first word. */
async function openRewriting(stack: AsyncDisposableStack, replacements: Record<string, string>) {
  const { outbox, client } = await open(stack, 1);
  const query = client.query.bind(client) as (...args: unknown[]) => unknown;
  Object.assign(client, {
    query: (input: { text: string }, ...rest: unknown[]) =>
      query(replacements[input.text.split(" ")[0]!] ?? input, ...rest),
  });
  client.release();
  return outbox;
}

function setVariable(stack: AsyncDisposableStack, name: string, value: string): void {
  stack.adopt(env[name], (before) => void (before === undefined ? delete env[name] : env[name] = before));
  env[name] = value;
}

// First, because a process that has simulated a transaction no longer warns.
it("drainOutbox warns once of events that it cannot see", async () => {
  await using stack = new AsyncDisposableStack();
  const warnings: string[] = [];
  stack.adopt(console.warn, (warn) => void (console.warn = warn));
  console.warn = (line) => warnings.push(line);
  setVariable(stack, "OWED_LOG", "");
  const { outbox, client } = await open(stack, 10);
  stack.defer(() => client.release(true));
  await drainOutbox(outbox);
  assert.equal(warnings.length, 0);
  await fire(joinTransaction(outbox, client), order());
  assert.deepEqual([await drainOutbox(outbox), await drainOutbox(outbox)], [{}, {}]);
  assert.match(warnings.join("\n"), /^owed warning: drainOutbox .* still open\. Pass it that transaction.*$/);
});

it("a savepoint stands in for a transaction in a test", async () => {
  await using stack = new AsyncDisposableStack();
  const outbox = await openRewriting(stack, SAVEPOINTS);
  await outbox.transaction((tx) => fire(tx, order()));
  const swallowing = outbox.transaction(({ client }) => client.query({ text: "select 1 / 0" }).catch(() => {}));
  await assert.rejects(swallowing, /a statement in it had failed/);
  assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
});

it("in production it can roll back, but not commit", async () => {
  await using stack = new AsyncDisposableStack();
  const outbox = await openRewriting(stack, SAVEPOINTS);
  setVariable(stack, "NODE_ENV", "production");
  await assert.rejects(outbox.transaction((tx) => fire(tx, order())), /replaced BEGIN with a savepoint/);
  await assertFired(outbox, OrderPlaced, { times: 0 });
  const rollback = new Error("the test is over");
  await assert.rejects(outbox.transaction(() => Promise.reject(rollback)), rollback);
});

it("a wrapper that answers COMMIT itself needs no test runner", async () => {
  await using stack = new AsyncDisposableStack();
  const { outbox, client } = await open(stack, 1);
  const query = client.query.bind(client) as (...args: unknown[]) => Promise<unknown>;
  Object.assign(client, {
    query: (input: { text: string }, ...rest: unknown[]) =>
      input.text === "commit"
        ? query(SAVEPOINTS.commit).then(() => ({ command: "COMMIT", rows: [] }))
        : query(input.text.startsWith("begin") ? SAVEPOINTS.begin : input, ...rest),
  });
  client.release();
  // Stands for a runner that owed does not detect, such as Mocha.
  setVariable(stack, "NODE_ENV", "production");
  await outbox.transaction((tx) => fire(tx, order()));
  await assertFired(outbox, OrderPlaced, { times: 1 });
});

it("a COMMIT that was dropped is named as the cause", async () => {
  await using stack = new AsyncDisposableStack();
  const outbox = await openRewriting(stack, { commit: "select 1" });
  await assert.rejects(outbox.transaction((tx) => fire(tx, order())), /replaced COMMIT, and the answer was SELECT/);
  await assertFired(outbox, OrderPlaced, { times: 0 });
});
