import assert from "node:assert/strict";
import { once } from "node:events";
import { it } from "node:test";
import { z } from "zod";
import {
  consumer,
  createOutbox,
  event,
  fire,
  fireAll,
  handle,
  receiveMessage,
  type Receiver,
  receiver,
  retryParked,
  runConsumer,
  runRelay,
  type Subscription,
} from "@owed/outbox";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { parkDue } from "../consuming/park_due.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { range } from "./samples.ts";

export const TENANTS = 3;

/** Makes a storage for each tenant, all on one pool of `max` connections. */
type OpenTenants = (stack: AsyncDisposableStack, max: number) => Promise<Backend[]>;

const Requested = event<number>("report.requested");

function aMessage(n: number) {
  const body = new TextEncoder().encode(JSON.stringify({ event_id: `m${n}`, version: 1, payload: n }));
  return { topic: Requested.name, id: null, key: null, headers: {}, body };
}

async function startRelay(stack: AsyncDisposableStack, storage: Backend, report: Receiver) {
  const outbox = stack.use(createOutbox({ storage, receivers: [report] }));
  const ready = Promise.withResolvers<void>();
  await Promise.race([ready.promise, runRelay(outbox, { concurrency: 20, onReady: ready.resolve })]);
  return outbox;
}

/** Runs a consumer that gets no messages, until the result is disposed. */
async function startIdleConsumer(storage: Backend): Promise<AsyncDisposable> {
  const idle = consumer("idle", { storage, handlers: { [Requested.name]: handle(Requested, () => {}) } });
  const stop = new AbortController();
  const ready = Promise.withResolvers<void>();
  const silent: Subscription = {
    name: "silent",
    run: async () => void await (ready.resolve(), once(stop.signal, "abort")),
  };
  const running = runConsumer(idle, silent, { signal: stop.signal });
  await Promise.race([ready.promise, running]);
  return { [Symbol.asyncDispose]: async () => void await (stop.abort(), running) };
}

/** Gives each tenant a Postgres schema. */
export function postgresTenants(connect: (url: string, options: object) => { end(): Promise<void> }): OpenTenants {
  return async (stack, max) => {
    const { url } = postgresUrls().at(-1)!;
    const schemas: string[] = [];
    while (schemas.length < TENANTS) schemas.push(stack.use(await freshSchema(url)).schema);
    const client = stack.adopt(connect(url, { max, onnotice() {} }), (client) => client.end());
    return schemas.map((schema) => backendOf(postgresStorage(client as never, { schema })));
  };
}

/** Registers the tests of outboxes and consumers that use the same connections. */
export function describeSharedPool(driver: string, open: OpenTenants): void {
  async function migrated(stack: AsyncDisposableStack, max: number): Promise<Backend[]> {
    const storages = await open(stack, max);
    for (const storage of storages) await storage.migrate();
    return storages;
  }

  it(`hung tenants do not stop another when they share a pool: ${driver}`, async () => {
    await using stack = new AsyncDisposableStack();
    const [acme, globex, initech] = await migrated(stack, 10);
    const gate = Promise.withResolvers<void>();
    const counts = { calls: 0, held: 0, ended: 0, healthy: 0 };
    const hang = async (): Promise<void> => {
      counts.held++;
      await gate.promise;
      counts.ended++;
    };
    const hung = receiver(Requested, "report", async (_, ctx) => {
      counts.calls++;
      await ctx.transaction();
      await hang();
    });
    const healthy = receiver(Requested, "report", async (_, ctx) => {
      await ctx.transaction();
      counts.healthy++;
    });
    const outboxes = [await startRelay(stack, acme!, hung), await startRelay(stack, globex!, hung)];
    const third = await startRelay(stack, initech!, healthy);
    stack.defer(gate.resolve);

    const billing = consumer("billing", { storage: globex!, handlers: { [Requested.name]: handle(Requested, hang) } });
    const received = [receiveMessage(billing, aMessage(0))];
    await waitFor(() => counts.held === 1, { what: "the consumer's first transaction" });
    for (const outbox of outboxes) await outbox.transaction((tx) => fireAll(tx, range(12).map((n) => Requested(n))));
    received.push(...range(11).map((n) => receiveMessage(billing, aMessage(n + 1))));
    // Of ten connections, one is for claims and one is reserved for the third tenant's receiver.
    await waitFor(() => counts.calls === 24 && counts.held >= 8, { what: "the hung handlers to start" });

    await third.transaction((tx) => fireAll(tx, range(3).map((n) => Requested(n))));
    await waitFor(() => counts.healthy === 3, { what: "the healthy tenant's deliveries" });
    assert.equal(counts.held, 8);

    gate.resolve();
    assert.deepEqual(await Promise.all(received), range(12).map(() => "processed"));
    await waitFor(() => counts.ended === 36, { what: "the hung handlers to end" });
  });

  it(`a stopped consumer keeps no connection from a relay: ${driver}`, async () => {
    await using stack = new AsyncDisposableStack();
    const [storage] = await migrated(stack, 5);
    await (await startIdleConsumer(storage!))[Symbol.asyncDispose]();
    const gate = Promise.withResolvers<void>();
    let held = 0;
    const report = receiver(Requested, "report", (_, ctx) => ctx.transaction().then(() => (held++, gate.promise)));
    const outbox = await startRelay(stack, storage!, report);
    stack.defer(gate.resolve);
    await outbox.transaction((tx) => fireAll(tx, range(4).map((n) => Requested(n))));
    await waitFor(() => held === 4, { what: "every connection but the one for claims to be held" });
  });

  it(`receiveMessage may use the whole of a pool on which no worker runs: ${driver}`, async () => {
    await using stack = new AsyncDisposableStack();
    const [storage] = await migrated(stack, 4);
    const gate = Promise.withResolvers<void>();
    stack.defer(gate.resolve);
    let held = 0;
    const handlers = {
      [Requested.name]: handle(Requested, () => (held++, gate.promise)),
      "report.sent": handle(event("report.sent"), () => {}),
    };
    const billing = consumer("billing", { storage: storage!, handlers });
    const received = range(4).map((n) => receiveMessage(billing, aMessage(n)));
    await waitFor(() => held === 4, { what: "every connection to be held" });
    gate.resolve();
    assert.deepEqual(await Promise.all(received), range(4).map(() => "processed"));
  });

  it(`a chain of eager deliveries does not wait for the handler that awaits it: ${driver}`, async () => {
    await using stack = new AsyncDisposableStack();
    // Of two slots, the handler holds one. The other is held by a second message until the chain has ended.
    const [storage] = await migrated(stack, 3);
    stack.use(await startIdleConsumer(storage!));
    const gate = Promise.withResolvers<void>();
    stack.defer(gate.resolve);
    const fireApart = async (n: number): Promise<void> => void await outbox.transaction((tx) => fire(tx, Requested(n)));
    const report: Receiver = receiver(Requested, "report", async (n, ctx) => {
      if (n === 1) return await fireApart(2);
      await ctx.transaction();
      hasEnded = true;
    }, { eager: true });
    const outbox = stack.use(createOutbox({ storage: storage!, receivers: [report] }));
    let [isHeld, hasEnded] = [false, false];
    const receiveWith = (name: string, work: (n: number) => Promise<void>) =>
      receiveMessage(consumer(name, { outbox, handlers: { [Requested.name]: handle(Requested, work) } }), aMessage(1));
    const holding = receiveWith("archive", () => (isHeld = true, gate.promise));
    await waitFor(() => isHeld, { what: "the second message's handler" });
    const chained = receiveWith("billing", fireApart);
    await waitFor(() => hasEnded, { what: "the end of the chain" });
    gate.resolve();
    assert.deepEqual(await Promise.all([holding, chained]), ["processed", "processed"]);
  });

  it(`a consumer frees its connection for the eager deliveries that it causes: ${driver}`, async () => {
    await using stack = new AsyncDisposableStack();
    const [storage] = await migrated(stack, 2);
    stack.use(await startIdleConsumer(storage!));
    let delivered = 0;
    const report = receiver(Requested, "report", async (_, ctx) => {
      await ctx.transaction();
      delivered++;
    }, { eager: true });
    const outbox = stack.use(createOutbox({ storage: storage!, receivers: [report] }));
    const forward = handle(Requested, async (n, ctx) => void await fire(ctx, Requested(n)));
    const billing = consumer("billing", { outbox, handlers: { [Requested.name]: forward } });
    assert.equal(await receiveMessage(billing, aMessage(1)), "processed");
    assert.equal(delivered, 1);
  });

  it(`a message that is interrupted while it waits for a connection stays due: ${driver}`, async () => {
    await using stack = new AsyncDisposableStack();
    const [storage] = await migrated(stack, 2);
    const gate = Promise.withResolvers<void>();
    stack.defer(gate.resolve);
    stack.use(await startIdleConsumer(storage!));
    const stop = new AbortController();
    // Validation is the last step before the wait.
    const schema = z.number().refine((n) => (n === 2 && stop.abort(), true));
    const Checked = event(Requested.name, { schema });
    const handled: number[] = [];
    const billing = consumer("billing", {
      storage: storage!,
      handlers: { [Requested.name]: handle(Checked, (n) => (handled.push(n), gate.promise)) },
    });
    await parkDue(storage!, aMessage(2));
    const first = receiveMessage(billing, aMessage(1));
    await waitFor(() => handled.length === 1, { what: "the first handler" });
    assert.deepEqual(await retryParked(billing, { signal: stop.signal }), ["parked"]);
    gate.resolve();
    assert.equal(await first, "processed");
    assert.deepEqual(await retryParked(billing), ["processed"]);
    assert.deepEqual(handled, [1, 2]);
  });
}
