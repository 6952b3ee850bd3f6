/** Uses and closes an outbox under Deno's sanitizers, which fail a test that leaves a timer or a connection. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import {
  consumer,
  createOutbox,
  deliverPending,
  event,
  fire,
  handle,
  type Outbox,
  publish,
  receiver,
  runConsumer,
  runRelay,
  type Storage,
} from "../../mod.ts";
import { inProcessBroker } from "../../src/testing/mod.ts";
import { runtimePath, startExecutable } from "../support/processes.ts";

const Placed = event<null>("orders.placed");
const EVENTS = 3;

/** Registers the tests with Deno's own runner, because `node:test` has no sanitizers. */
export function testLeavesNothing(
  name: string,
  open: (cleanup: AsyncDisposableStack) => Storage | Promise<Storage>,
): void {
  for (const use of ["transactions", "deliverPending", "a relay", "a consumer"]) {
    Deno.test(`nothing is left after ${use}: ${name}`, { sanitizeOps: true, sanitizeResources: true }, async () => {
      await using cleanup = new AsyncDisposableStack();
      const storage = await open(cleanup);
      await storage.migrate();
      const broker = inProcessBroker();
      const delivered = Promise.withResolvers<void>();
      const project = receiver(Placed, "project", async (_, ctx) => {
        await ctx.transaction();
        delivered.resolve();
      });
      const outbox: Outbox = cleanup.use(createOutbox({ storage, receivers: [project, publish(broker, Placed)] }));
      // Concurrent, so that the pool has spare connections to trim.
      await Promise.all(Array.from({ length: EVENTS }, () => outbox.transaction((tx) => fire(tx, Placed(null)))));
      if (use === "transactions") return;
      // Closing the outbox stops the relay.
      if (use === "a relay") return void await Promise.race([runRelay(outbox), delivered.promise]);
      assert.deepEqual(await deliverPending(outbox), { succeeded: 2 * EVENTS });
      if (use === "deliverPending") return;
      const stop = new AbortController();
      const billing = consumer("billing", { outbox, handlers: { [Placed.name]: handle(Placed, () => stop.abort()) } });
      await runConsumer(billing, broker, { signal: stop.signal, grace: { minutes: 5 } });
    });
  }
}

/** Runs a file of such tests in a process of its own. */
export async function assertPassesSanitizers(file: URL): Promise<void> {
  const args = ["test", "-A", "--no-check", "--trace-leaks", fileURLToPath(file)];
  await using tests = startExecutable(runtimePath("deno"), { args });
  assert.equal((await tests.exited).code, 0, [...tests.stdout, ...tests.stderr].join("\n"));
}
