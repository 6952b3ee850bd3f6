/** Runs the same faults against every broker, with a real relay and consumer behind a proxy. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import {
  type Broker,
  checkOutbox,
  consumer,
  createOutbox,
  event,
  fire,
  handle,
  publish,
  runConsumer,
  type Subscription,
} from "../../../mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { describeCause, type FailureCause } from "../../../src/util/failure_policy.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freePort } from "../../support/free_port.ts";
import { startRelay } from "../../support/relay.ts";
import { type TcpProxy, tcpProxy } from "../../support/tcp_proxy.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** Replaces the timeouts of the adapters once they have started: a timeout at startup is fatal. */
export const TIMEOUT_MS = 1_500;
const AT_STARTUP = { pingMs: 200, silenceMs: 30_000, redisReplyMs: 30_000, natsPullMs: 1_000 };

/** A publisher's and a consumer's clients, as an application sets them up. Disposal closes those that it owns. */
export interface Clients extends AsyncDisposable {
  readonly broker: Broker;
  /** Absent for webhooks, whose endpoint calls `onHandled`. */
  readonly subscription?: Subscription;
  /** Makes new connections begin a TLS handshake, until the result is called. */
  useTls(): () => void;
}

/** A server and the way to connect to it. */
export interface Service<C> {
  /** Called at the start of each test. */
  url(afterwards: AsyncDisposableStack, onHandled: (n: number) => void): string | Promise<string>;
  connect(proxy: TcpProxy): C | Promise<C>;
  /** How many connections the clients use; undefined if they pool them. */
  readonly connections?: number;
}

/** What a fault can act on. */
export interface Scene<C> {
  readonly proxy: TcpProxy;
  readonly clients: C;
  /** Disposed when the fault ends. */
  readonly repair: AsyncDisposableStack;
  /** Disposed when the test ends. */
  readonly afterwards: AsyncDisposableStack;
}

/** A fault, and the causes of which the log must name one. */
export interface Fault<C = Clients> {
  begin(scene: Scene<C>): unknown;
  readonly publisher: readonly FailureCause[];
  /** Absent if the consumer is unaffected. */
  readonly consumer?: readonly FailureCause[];
  /** Whether to wait for `check` to name the cause, which takes a heartbeat. */
  readonly isChecked?: boolean;
  /** Whether the proxy stops listening, so that it needs a port that no other test is given meanwhile. */
  readonly unplugs?: boolean;
}

/** The faults that need no server's help. */
const NETWORK_FAULTS: Readonly<Record<string, Fault>> = {
  "refused connections": {
    begin: ({ proxy }) => (proxy.unplug(), proxy.cut("reset")),
    unplugs: true,
    publisher: ["unreachable"],
    consumer: ["unreachable"],
  },
  "a silent drop": {
    begin: ({ proxy }) => proxy.stall(),
    publisher: ["noReply"],
    consumer: ["noReply"],
  },
  "a cut during the TLS handshake": {
    begin: ({ proxy, clients, repair }) => {
      repair.defer(clients.useTls());
      proxy.cutHandshakes();
      proxy.cut("end");
    },
    // Bun's fetch does not say when a connection was reset.
    publisher: ["unreachable", "connectionLost"],
    consumer: ["unreachable", "connectionLost"],
  },
  "a proxy without a backend": {
    begin: ({ proxy }) => (proxy.refuse(), proxy.cut("end")),
    publisher: ["unreachable", "connectionLost"],
    consumer: ["unreachable", "connectionLost", "noReply"],
  },
};

/** Declares a test for each fault. */
export function faultSuite<C extends Clients>(
  name: string,
  service: Service<C>,
  faults: Readonly<Record<string, Fault<C>>>,
): void {
  for (const [title, fault] of Object.entries({ ...NETWORK_FAULTS, ...faults })) {
    it(`${name}: names ${title}, uses no attempt and recovers`, async () => {
      const logs = await recordLogs();
      const handled: number[] = [];
      const onHandled = (n: number) => void handled.push(n);
      await using afterwards = new AsyncDisposableStack();
      const url = await service.url(afterwards, onHandled);
      await using proxy = await tcpProxy(url, fault.unplugs ? await freePort() : 0);
      const until = (what: string, condition: () => unknown) =>
        waitFor(condition, { what, everyMs: 25 }).catch((error) => {
          throw new Error(`${error.message}. The log has:\n${logs.lines("warning").join("\n")}`);
        });
      {
        Object.assign(timeouts, AT_STARTUP);
        await using clients = await service.connect(proxy);
        await using app = await startApplication(clients, onHandled);
        Object.assign(timeouts, { silenceMs: TIMEOUT_MS, redisReplyMs: TIMEOUT_MS });
        await app.fire(1);
        await until("the first event", async () => handled.length === 1 && await app.isSettled());
        {
          await using repair = new AsyncDisposableStack();
          repair.defer(proxy.heal);
          await fault.begin({ proxy, clients, repair, afterwards });
          await app.fire(2, 3);
          const names = (causes: readonly FailureCause[], text: string) =>
            causes.some((cause) => text.includes(`: ${describeCause(cause)}`));
          const warnings = (category: string) => logs.lines("warning", category).join();
          await until("the publisher's cause", () => names(fault.publisher, warnings("delivery")));
          if (clients.subscription && fault.consumer) {
            await until("the consumer's cause", () => names(fault.consumer!, warnings("consuming")));
            await until(
              "/readyz to warn",
              async () => /^200 .*cannot receive from its broker/.test(await app.probe("/readyz")),
            );
          } else {
            await until("/readyz to stop warning", async () => await app.probe("/readyz") === '200 {"status":"ready"}');
          }
          for (const subject of fault.isChecked ? ["destination of receiver", "broker of consumer"] : []) {
            await until(
              `check to name the ${subject}`,
              async () =>
                (await app.check()).some(({ id, what }) =>
                  id === "W008" && what.includes(subject) && names(fault.publisher, what)
                ),
            );
          }
          assert.match(await app.probe("/livez"), /^200/);
          assert.deepEqual([await app.attempts(), app.confirmed], [[1, 0, 0], [1]]);
        }
        await until("the backlog to be published", app.isSettled);
        await until("/readyz to stop warning", async () => await app.probe("/readyz") === '200 {"status":"ready"}');
        // Until the server gives up on a silent consumer, it keeps what it has sent there.
        proxy.closeSilenced();
        proxy.closeAbandoned();
        await until("the backlog to be handled", () => handled.length >= 3);
        assert.deepEqual([await app.attempts(), app.confirmed], [[1, 1, 1], [1, 2, 3]]);
        assert.deepEqual(handled.toSorted(), [1, 2, 3]);
        await until("replaced connections to close", () => proxy.open <= (service.connections ?? Infinity));
        assert.doesNotMatch(logs.everything + await app.errors(), /s3cret/);
      }
      if (service.connections !== undefined) await until("every connection to close", () => proxy.open === 0);
    });
  }
}

/** Runs a relay and a consumer. With one attempt, a failure that counted would make its delivery dead. */
async function startApplication({ broker, subscription }: Clients, onHandled: (n: number) => void) {
  const topic = `t${crypto.randomUUID().slice(0, 8)}`;
  const Counted = event<{ n: number }>(topic, { key: () => "one key" });
  const confirmed: number[] = [];
  const send: Broker["send"] = async (message, options) => {
    await broker.send(message, options);
    confirmed.push(numberIn(message.body));
  };
  const client = createClient({ url: ":memory:" });
  const targets = broker.sendsToTargets ? { targets: () => ["customer"] } : {};
  const outbox = createOutbox({
    storage: libsqlStorage(client),
    receivers: [publish({ ...broker, send }, Counted, { maxAttempts: 1, ordered: true, ...targets })],
    settings: { backoff: { base: { milliseconds: 50 }, cap: { milliseconds: 200 } } },
  });
  await outbox.storage.migrate();
  const stop = new AbortController();
  const running: Promise<unknown>[] = [];
  if (subscription) {
    const reader = consumer("reader", { outbox, handlers: { [topic]: handle(Counted, ({ n }) => onHandled(n)) } });
    await new Promise<void>((onReady, reject) => {
      running.push(runConsumer(reader, subscription, { signal: stop.signal, concurrency: 1, onReady }));
      running[0]!.catch(reject);
    });
  }
  const relay = await startRelay(outbox);
  const health = patientHealthApp(outbox);
  const rows = () => backendOf(outbox.storage).findDeliveries({});
  return {
    confirmed,
    fire: (...numbers: number[]) =>
      outbox.transaction(async (tx) => {
        for (const n of numbers) await fire(tx, Counted({ n }));
      }),
    check: () => checkOutbox(outbox),
    errors: async () => (await rows()).map(({ lastError }) => lastError).join(),
    attempts: async () => (await rows()).map(({ attempts }) => attempts),
    isSettled: async () => (await rows()).every(({ completedAt }) => completedAt !== null),
    async probe(path: string) {
      const response = await health.fetch(new Request(`http://localhost${path}`));
      return `${response.status} ${await response.text()}`;
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await Promise.all([...running, relay.stop()]);
      await outbox.close();
      client.close();
    },
  };
}

/** The number in a message of this suite. */
export function numberIn(body: Uint8Array): number {
  return Number(/"n":(\d+)/.exec(new TextDecoder().decode(body))![1]);
}
