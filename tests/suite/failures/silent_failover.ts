/**
 * A failover that leaves connections open and silent, with the real deadlines. Handlers have no timeout and leases last
 * a day, so work resumes only if the storage finds out that the sessions are gone. All setups run at once.
 */
import assert from "node:assert/strict";
import { it } from "node:test";
import {
  consumer,
  createOutbox,
  event,
  fire,
  fireAll,
  handle,
  receiver,
  runConsumer,
  type Storage,
  type Tx,
} from "../../../mod.ts";
import { startRelay } from "../../support/relay.ts";
import type { TcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, OrderPlaced } from "../consuming/samples.ts";
import { Source } from "../consuming/source.ts";
import { recordLogs } from "../outbox/logs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** A migrated database of one test's own, with the table `effects (name)`. */
export interface FailoverSite {
  readonly proxy: TcpProxy;
  /** Connects through the proxy. */
  readonly storage: Storage;
  readonly direct: Storage;
  readonly inboxTable: string;
  /** Runs a statement without the proxy. */
  query(text: string): Promise<readonly Record<string, unknown>[]>;
  /** Runs a statement on a transaction's client. */
  execute(client: unknown, text: string): Promise<unknown>;
  /** Resolves once the server has answered this many more checks of a session. */
  checks(count: number): Promise<void>;
}

type Setups = Record<string, (stack: AsyncDisposableStack) => Promise<FailoverSite>>;
type Work = (tx: Tx, site: FailoverSite, pause: () => Promise<void>) => Promise<unknown>;

const Changed = event<{ step: number }>("order.changed", { key: () => "order-1" });
const Audited = event<null>("order.audited");
const DAY = { days: 1 };
const SETTINGS = { lease: DAY, timeout: null, backoff: { base: DAY, cap: DAY } };

/** What a handler can be waiting for. The failover happens during `pause`. */
const WAITS: Record<string, Work> = {
  "a statement": (tx, site, pause) => pause().then(() => site.execute(tx.client, "select 1")),
  "a fire in a savepoint": (tx, _, pause) => tx.savepoint((inner) => pause().then(() => fire(inner, Audited(null)))),
  "a statement in the driver's savepoint": (tx, site, pause) => {
    const client = tx.client as { savepoint?(work: (inner: unknown) => unknown): Promise<unknown> };
    const work = (inner: unknown) => pause().then(() => site.execute(inner, "select 1"));
    return client.savepoint ? client.savepoint(work) : work(client);
  },
  "a statement whose error it ignores": (tx, site, pause) =>
    pause().then(() => site.execute(tx.client, "select 1")).catch(() => {}),
};

export function silentFailoverSuite(setups: Setups): void {
  type Case = (site: FailoverSite, stack: AsyncDisposableStack) => Promise<void>;

  async function onEachSetup(cases: Record<string, Case>): Promise<void> {
    await recordLogs();
    const failures: string[] = [];
    await Promise.all(
      Object.entries(setups).flatMap(([setup, start]) =>
        Object.entries(cases).map(async ([name, run]) => {
          await using stack = new AsyncDisposableStack();
          await run(await start(stack), stack).catch((error) => failures.push(`${setup}, ${name}: ${error.stack}`));
        })
      ),
    );
    assert.ok(failures.length === 0, failures.join("\n"));
  }

  const forEachWait = (test: (work: Work) => Case) =>
    Object.fromEntries(Object.entries(WAITS).map(([name, work]) => [name, test(work)]));

  it("receivers resume after a silent failover, in order and without using an attempt", () =>
    onEachSetup(forEachWait((work) => async (site, stack) => {
      const pause = failOverWhenWaiting(site, 2);
      const steps: number[] = [];
      const receivers = ["plain", "ordered"].map((key) =>
        receiver(Changed, key, async ({ step }, ctx) => {
          if (key === "plain" && step > 1) return;
          if (key === "ordered") steps.push(step);
          const tx = await ctx.transaction();
          await site.execute(tx.client, `insert into effects values ('${key} ${step}')`);
          await work(tx, site, pause);
        }, { ordered: key === "ordered" })
      );
      const options = { receivers, events: [Audited], settings: SETTINGS };
      await createOutbox({ storage: site.direct, ...options })
        .transaction((tx) => fireAll(tx, [Changed({ step: 1 }), Changed({ step: 2 })]));
      stack.use(await startRelay(createOutbox({ storage: site.storage, ...options }), { grace: { seconds: 1 } }));

      await until(
        "the deliveries",
        async () => (await backendOf(site.direct).queries(monitorQueries).health()).owed === 0,
      );
      assert.deepEqual(steps, [1, 1, 2]);
      assert.deepEqual(await effectsOf(site), ["ordered 1", "ordered 2", "plain 1"]);
      const deliveries = await backendOf(site.direct).findDeliveries({});
      assert.deepEqual(deliveries.map(({ status, attempts }) => [status, attempts]), Array(4).fill(["succeeded", 1]));
    })));

  it("consumers resume after a silent failover, without using an attempt", () =>
    onEachSetup({
      ...forEachWait((work) => async (site, stack) => {
        const pause = failOverWhenWaiting(site, 2);
        const waiting = Promise.withResolvers<void>();
        const source = await startConsumer(site, stack, (tx) => work(tx, site, () => (waiting.resolve(), pause())));
        source.publish(message());
        await waiting.promise;
        // A redelivered message is stored first, and then runs under a claim. With the same key, it would wait its turn.
        source.publish(message({ redelivered: true, key: "order-89" }));
        await expectProcessed(site, 2);
      }),
      "the statement before the handler": async (site, stack) => {
        const source = await startConsumer(site, stack, () => Promise.resolve());
        const insert = /insert\s+into \S*inbox\b[^]*processed/;
        site.proxy.loseAnswerTo(insert, "silence");
        const sentBefore = site.proxy.sent.length;
        source.publish(message());
        await until("the insert", () => insert.test(site.proxy.sent.slice(sentBefore)));
        site.proxy.failOver();
        await expectProcessed(site, 1);
      },
    }));

  it("a long transaction whose session is alive keeps its own outcome", () => {
    const outlastChecks = (statement: string, status: string): Case => async (site, stack) => {
      let calls = 0;
      const slow = receiver(Audited, "slow", async (_, ctx) => {
        calls++;
        await site.execute((await ctx.transaction()).client, statement).finally(() => site.checks(3));
      }, { maxAttempts: 1 });
      const outbox = createOutbox({ storage: site.storage, receivers: [slow], settings: SETTINGS });
      await outbox.transaction((tx) => fire(tx, Audited(null)));
      stack.use(await startRelay(outbox, { grace: { seconds: 1 } }));
      await until(
        "the outcome",
        async () => (await backendOf(site.direct).queries(monitorQueries).health()).owed === 0,
      );
      const [delivery] = await backendOf(site.direct).findDeliveries({});
      assert.deepEqual([delivery!.status, delivery!.attempts, calls], [status, 1, 1]);
    };
    return onEachSetup({
      idle: outlastChecks("select 1", "succeeded"),
      // On Postgres this releases the delivery's lock, although the session lives on.
      aborted: outlastChecks("select missing from effects", "dead"),
      "a consumer's": async (site, stack) => {
        const source = await startConsumer(site, stack, () => site.checks(3));
        source.publish(message());
        await expectProcessed(site, 1);
        assert.equal(source.rejections, 0);
      },
    });
  });
}

/** Returns a function that waits until it has been called `count` times. The failover happens then. */
function failOverWhenWaiting({ proxy }: FailoverSite, count: number): () => Promise<void> {
  const failedOver = Promise.withResolvers<void>();
  return () => {
    if (--count === 0) failedOver.resolve(proxy.failOver());
    return failedOver.promise;
  };
}

async function startConsumer(site: FailoverSite, stack: AsyncDisposableStack, work: (tx: Tx) => Promise<unknown>) {
  const outbox = createOutbox({ storage: site.storage, receivers: [], events: [Audited], settings: SETTINGS });
  const placed = handle(OrderPlaced, async (_, ctx) => {
    await site.execute(ctx.client, "insert into effects values ('consumed')");
    await work(ctx);
  });
  const source = new Source();
  const stop = new AbortController();
  const ready = Promise.withResolvers<void>();
  const running = runConsumer(consumer("billing", { outbox, handlers: { "order.placed": placed } }), source, {
    signal: stop.signal,
    grace: { seconds: 1 },
    concurrency: 2,
    onReady: ready.resolve,
  });
  stack.defer(async () => void (stop.abort(), await running));
  await Promise.race([ready.promise, running]);
  return source;
}

async function expectProcessed(site: FailoverSite, count: number): Promise<void> {
  const processed = () => site.query(`select attempts from ${site.inboxTable} where status = 'processed'`);
  await until("the messages", async () => (await processed()).length === count);
  assert.deepEqual((await processed()).map(({ attempts }) => Number(attempts)), Array(count).fill(1));
  assert.deepEqual(await effectsOf(site), Array(count).fill("consumed"));
}

async function effectsOf(site: FailoverSite): Promise<unknown[]> {
  return (await site.query("select name from effects order by name")).map(({ name }) => name);
}

function until(what: string, condition: () => unknown): Promise<unknown> {
  return waitFor(condition, { what, everyMs: 1000, extraMs: 60_000 });
}
