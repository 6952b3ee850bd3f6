/** Maintenance locks the outbox's tables for longer than a lease, under two relays and a consumer at default settings. */
import assert from "node:assert/strict";
import {
  consumer,
  createOutbox,
  event,
  fire,
  handle,
  type Outbox,
  receiver,
  runConsumer,
  type Storage,
} from "../../../mod.ts";
import { createHealthApp } from "../../../src/http/mod.ts";
import { startRelay } from "../../support/relay.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { message, OrderPlaced } from "../consuming/samples.ts";
import { Source } from "../consuming/source.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** Outlasts a lease. */
const LOCK_MS = 85_000;
const Paid = event<null>("order.paid", { key: () => "order" });

/** @param whileLocked locks one of a relay's tables and the inbox, for as long as `work` runs */
export async function surviveLock(
  name: string,
  open: () => Storage,
  whileLocked: (work: () => Promise<void>) => Promise<unknown>,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const locked = Promise.withResolvers<void>();
  const calls: string[] = [];
  const send = (key: string) => () => (calls.push(key), locked.promise);
  const write = (key: string) => async (_: unknown, ctx: { transaction(): Promise<unknown> }) => {
    await send(key)();
    await ctx.transaction();
  };
  const receivers = [
    receiver(Paid, "mail", send("mail")),
    receiver(Paid, "ordered_mail", send("ordered_mail"), { ordered: true }),
    receiver(Paid, "ledger", write("ledger")),
    receiver(Paid, "ordered_ledger", write("ordered_ledger"), { ordered: true }),
    receiver(Paid, "batch_ledger", write("batch_ledger"), { batch: { max: 2 } }),
  ];
  const openOutbox = () => stack.use(createOutbox({ storage: open(), receivers }));
  const [first, second, consuming] = [openOutbox(), openOutbox(), openOutbox()];
  await first.storage.migrate();
  await first.transaction((tx) => fire(tx, Paid(null)));
  stack.use(await startRelay(first));
  await waitFor(() => calls.length === receivers.length, { what: "the handlers" });
  stack.use(await startRelay(second));

  const source = new Source();
  const stop = new AbortController();
  const billing = consumer("billing", {
    outbox: consuming,
    handlers: { "order.placed": handle(OrderPlaced, send("billing")) },
  });
  stack.adopt(runConsumer(billing, source, { signal: stop.signal }), async (running) => {
    locked.resolve();
    stop.abort();
    await running;
  });
  await waitFor(() => source.queues.size > 0, { what: "the consumer" });

  const readiness = (outbox: Outbox, body: RegExp) =>
    waitFor(async () => body.test(await (await createHealthApp(outbox).request("/readyz")).text()), {
      what: `${name}: readiness to match ${body}`,
      everyMs: 1000,
      extraMs: LOCK_MS,
    });
  await whileLocked(async () => {
    locked.resolve();
    source.publish(message());
    await Promise.all([
      takeTime(LOCK_MS),
      ...[first, consuming].map((outbox) => readiness(outbox, /waiting for the database.*locked/)),
    ]);
  });
  await waitFor(
    async () => source.left + (await backendOf(first.storage).queries(monitorQueries).health()).owed === 0,
    {
      what: name,
      everyMs: 500,
      extraMs: LOCK_MS,
    },
  );
  for (const outbox of [first, second, consuming]) await readiness(outbox, /"ready"/);
  assert.deepEqual(calls.toSorted(), ["billing", ...receivers.map(({ key }) => key)].toSorted(), name);
  assert.deepEqual(
    (await backendOf(first.storage).findDeliveries({})).map(({ attempts }) => attempts),
    [1, 1, 1, 1, 1],
    name,
  );
}
