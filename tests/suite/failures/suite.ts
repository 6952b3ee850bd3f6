/** The failure policy on a database: the same workload meets each fault, as a relay and as consumers. */
import assert from "node:assert/strict";
import { it } from "node:test";
import {
  checkOutbox,
  consumer,
  createOutbox,
  DatabaseUnreachable,
  event,
  fire,
  handle,
  type Outbox,
  receiver,
  runConsumer,
  runRelay,
  type Storage,
} from "../../../mod.ts";
import { createHealthApp } from "../../../src/http/mod.ts";
import { errorType } from "../../../src/util/log.ts";
import type { TcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { message, OrderPlaced } from "../consuming/samples.ts";
import { Source } from "../consuming/source.ts";
import { type Logs, recordLogs } from "../outbox/logs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** A migrated database of one test's own, with the table `effects (name)`. */
export interface Site extends AsyncDisposable {
  /** Opens a storage that the faults affect. Closing it also ends the application's pool, if it shares one. */
  open(): Storage;
  /** A storage that the faults do not affect. */
  readonly direct: Storage;
  /** Between the server and the storages of `open`, if they use connections. */
  readonly proxy?: TcpProxy;
  /** The full name of one of the outbox's tables. */
  table(name: string): string;
  /** Runs a statement as the administrator. */
  query(text: string): Promise<readonly Record<string, unknown>[]>;
  /** Runs a statement on a transaction's client. */
  execute(client: unknown, text: string): Promise<unknown>;
}

/** A way in which the whole database fails. */
export interface Outage<S extends Site> {
  /** Matches what logs, probes and `check` say about it. */
  readonly cause: RegExp;
  /** Whether requests fail only after a wait that follows from the storage's deadline. */
  readonly needsShortDeadline?: boolean;
  /** Whether it affects all sites, so that the setups must take turns. */
  readonly isServerWide?: boolean;
  begin(site: S): unknown;
  end(site: S): unknown;
}

/** A limit after which the server ends a transaction. */
export interface Timeout<S extends Site> {
  readonly cause: RegExp;
  /** Sets the limit for new connections. */
  set?(site: S): unknown;
  /** Runs in the transaction until the server has ended it. */
  exceed(site: S, client: unknown): Promise<unknown>;
}

/** A database's faults, and the ways to connect to it. Each fault runs on all setups at once. */
export interface Database<S extends Site> {
  readonly setups: Readonly<Record<string, (deadlineMs: number | undefined) => Promise<S>>>;
  readonly outages: Readonly<Record<string, Outage<S>>>;
  readonly timeouts?: Readonly<Record<string, Timeout<S>>>;
}

const SHORT_DEADLINE_MS = 1500;
const Paid = event<null>("order.paid");
/** Delays are random from zero, so only a very high ceiling keeps retries out of a test. */
const RETRY_LATER = { base: { days: 24 }, cap: { days: 24 } };

/** The faults of the network, for a server behind a proxy. */
export const networkOutages: Readonly<Record<string, Outage<Site>>> = {
  "refused connections": behindProxy(/no connection/, (proxy) => proxy.unplug()),
  "a proxy without a backend": {
    ...behindProxy(/connection lost|no connection|no reply/, (proxy) => proxy.refuse()),
    // postgres.js reconnects for as long as the proxy closes each connection.
    needsShortDeadline: true,
  },
  "a cut during the TLS handshake": behindProxy(
    /connection lost|no connection|no reply/,
    (proxy) => proxy.cutHandshakes(),
  ),
  "silently dropped connections": {
    cause: /no reply|no connection/,
    needsShortDeadline: true,
    begin: ({ proxy }) => proxy!.stall(),
    // The old connections stay silent.
    end: ({ proxy }) => proxy!.heal(),
  },
};

function behindProxy(cause: RegExp, harm: (proxy: TcpProxy) => void): Outage<Site> {
  return { cause, begin: ({ proxy }) => (harm(proxy!), proxy!.cut("end")), end: ({ proxy }) => proxy!.heal() };
}

export function failureSuite<S extends Site>({ setups, outages, timeouts = {} }: Database<S>): void {
  async function onEachSetup(
    { needsShortDeadline, isServerWide }: Partial<Outage<S>>,
    test: (workers: Workers<S>) => Promise<void>,
  ): Promise<void> {
    const logs = await recordLogs();
    const errors: unknown[] = [];
    const run = async (name: string): Promise<void> => {
      await using site = await setups[name]!(needsShortDeadline ? SHORT_DEADLINE_MS : undefined);
      await using workers = new Workers(site, name.replaceAll(/\W+/g, "_"), logs);
      await test(workers);
    };
    const running: Promise<unknown>[] = [];
    for (const name of Object.keys(setups)) {
      running.push(run(name).catch((error) => errors.push(error.stack)));
      if (isServerWide) await running.at(-1);
    }
    await Promise.all(running);
    const warnings = [...logs.lines("warning"), ...logs.lines("error")].map((line) => line.replace(/[\d.]+ m?s\b/, ""));
    if (errors.length > 0) assert.fail([...errors, ...new Set(warnings)].join("\n"));
  }

  for (const [name, outage] of Object.entries(outages)) {
    it(`an outage uses no attempt and repeats no handler: ${name}`, () =>
      onEachSetup(outage, (workers) => surviveOutage(workers, outage)));
  }
  for (const [name, timeout] of Object.entries(timeouts)) {
    it(`a transaction that times out on the server uses an attempt: ${name}`, () =>
      onEachSetup({}, (workers) => countTimeout(workers, timeout)));
  }
}

async function surviveOutage<S extends Site>(workers: Workers<S>, { cause, begin, end }: Outage<S>): Promise<void> {
  const { site, name, calls } = workers;
  const gate = Promise.withResolvers<void>();
  workers.stack.defer(gate.resolve);
  const work = (handler: string) => (calls.push(handler), gate.promise);
  const effect = (client: unknown, name: string) => site.execute(client, `insert into effects values ('${name}')`);
  const relay = await workers.startRelay({
    mail: () => work("mail"),
    ledger: async (open) => {
      await work("ledger");
      await effect(await open(), "ledger");
    },
  });
  const outside = await workers.startConsumer("outside", () => work("outside"));
  const inside = await workers.startConsumer("transaction", (client) => (work("inside"), effect(client, "inside")));
  await workers.fire();
  outside.source.publish(message());
  await workers.until("the handlers to start", () => calls.length === 3);
  const [unrecorded] = await backendOf(site.direct).findDeliveries({ receiverKey: `${name}.mail` });

  await begin(site);
  workers.stack.defer(async () => void await end(site));
  gate.resolve();
  inside.source.publish(message());
  for (
    const line of [
      `\\[${name}] could not record 1 outcomes`,
      `of receiver ${name}.ledger`,
      `of consumer ${name}.outside`,
    ]
  ) {
    await workers.until(`the log line "${line}"`, () => workers.hasLogged(line));
  }
  await workers.until("the log to name the cause", () => workers.hasLogged(cause));
  await workers.fire();
  await workers.until("the broker to keep the message", () => inside.source.rejections > 0);
  // As if the outage had outlasted the leases of the unrecorded outcomes. A claim that was sent before the outage must
  // end first. It may take the second event's rows, whose leases the relay still renews, so those are left alone.
  await workers.until("claims to stop", () => workers.hasLogged(`\\[${name}] could not claim`));
  await site.query(`update ${site.table("deliveries")} set leased_until = claimed_at where id = ${unrecorded!.id}`);
  await site.query(`update ${site.table("inbox")} set leased_until = claimed_at where leased_until is not null`);
  for (const { outbox } of [relay, outside, inside]) await workers.expectProbe(outbox, "/readyz", 503, cause);
  await workers.expectProbe(relay.outbox, "/livez", 200, /alive/);
  let found = "";
  await workers.until(() => `check to name the cause, not "${found}"`, async () => {
    found = await checkOutbox(relay.outbox).then((findings) => findings.map(({ what }) => what).join("; "), errorType);
    return cause.test(found);
  });

  assert.equal(calls.length, 3, `${name} starts nothing new`);

  await end(site);
  const rows = (table: string) => site.query(`select status, attempts, lapses from ${site.table(table)}`);
  await workers.until(
    "the deliveries",
    async () => (await backendOf(site.direct).queries(monitorQueries).health()).owed === 0,
  );
  await workers.until("the messages", async () => {
    return (await rows("inbox")).filter(({ status }) => status === "processed").length === 2;
  });
  for (const { outbox } of [relay, outside, inside]) await workers.expectProbe(outbox, "/readyz", 200, /ready/);
  await workers.until(
    "a write",
    () => relay.outbox.transaction((tx) => fire(tx, Paid(null))).then(() => true, () => false),
  );
  await workers.until(
    "the next deliveries",
    async () => (await backendOf(site.direct).queries(monitorQueries).health()).owed === 0,
  );
  await workers.close();

  assert.deepEqual(calls.toSorted(), ["inside", "ledger", "ledger", "ledger", "mail", "mail", "mail", "outside"], name);
  const effects = (await site.query("select name from effects order by name")).map((row) => row.name);
  assert.deepEqual(effects, ["inside", "ledger", "ledger", "ledger"], name);
  const attempts = [...await backendOf(site.direct).findDeliveries({}), ...await rows("inbox")].map((row) =>
    Number(row.attempts)
  );
  assert.deepEqual(attempts, Array(8).fill(1), name);
}

async function countTimeout<S extends Site>(workers: Workers<S>, { cause, set, exceed }: Timeout<S>): Promise<void> {
  const { site, name, calls } = workers;
  const work = async (handler: string, client: unknown, continues: boolean) => {
    calls.push(handler);
    await site.execute(client, `insert into effects values ('${handler}')`);
    await exceed(site, client);
    if (continues) await site.execute(client, "select 1");
  };
  await set?.(site);
  const relay = await workers.startRelay({
    returns: async (open) => work("returns", await open(), false),
    continues: async (open) => work("continues", await open(), true),
  });
  let messages = 0;
  const { source } = await workers.startConsumer(
    "transaction",
    (client) => work("consumer", client, ++messages % 2 > 0),
  );
  await workers.fire();
  // A redelivered message is stored first, and then runs as a retry.
  source.publish(message(), message(), message({ redelivered: true }), message({ redelivered: true }));

  const failures = async () => [
    ...await site.query(`select attempts, last_error from ${site.table("deliveries")} where last_error is not null`),
    ...await site.query(`select attempts, last_error from ${site.table("inbox")} where last_error is not null`),
  ];
  await workers.until("six recorded failures", async () => (await failures()).length === 6);
  await workers.expectProbe(relay.outbox, "/readyz", 200, /ready/);
  await workers.close();
  for (const { attempts, last_error } of await failures()) {
    assert.equal(Number(attempts), 1, name);
    assert.match(String(last_error), cause, name);
  }
  assert.deepEqual(calls.toSorted(), [...Array(4).fill("consumer"), "continues", "returns"], name);
  assert.deepEqual([...await site.query("select name from effects")], [], name);
}

/** The relay and consumers on one site, each with connections of its own. */
class Workers<S extends Site> implements AsyncDisposable {
  readonly site: S;
  readonly name: string;
  readonly logs: Logs;
  readonly stack: AsyncDisposableStack = new AsyncDisposableStack();
  readonly calls: string[] = [];
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>[] = [];
  readonly #outboxes: Outbox[] = [];
  #producer: Outbox | undefined;

  constructor(site: S, name: string, logs: Logs) {
    this.site = site;
    this.name = name;
    this.logs = logs;
  }

  /** Each handler gets a function that opens its transaction and returns the client. */
  async startRelay(handlers: Record<string, (open: () => Promise<unknown>) => Promise<unknown>>) {
    const receivers = Object.entries(handlers).map(([key, handler]) =>
      receiver(Paid, `${this.name}.${key}`, async (_, ctx) => {
        await handler(async () => (await ctx.transaction()).client);
      })
    );
    this.#producer = createOutbox({ storage: this.site.direct, receivers });
    const outbox = this.#open(receivers);
    await this.#start((onReady) => runRelay(outbox, { signal: this.#stop.signal, onReady }));
    return { outbox };
  }

  async startConsumer(site: "outside" | "transaction", handler: (client: unknown) => Promise<unknown>) {
    const outbox = this.#open([]);
    const source = new Source();
    const handlers = {
      "order.placed": handle(OrderPlaced, async (_, ctx) => void await handler(site === "outside" ? null : ctx.client)),
    };
    const declared = consumer(`${this.name}.${site}`, { outbox, site, handlers, retry: { backoff: RETRY_LATER } });
    await this.#start((onReady) => runConsumer(declared, source, { signal: this.#stop.signal, onReady }));
    return { outbox, source };
  }

  async fire(): Promise<void> {
    await this.#producer!.transaction((tx) => fire(tx, Paid(null)));
  }

  hasLogged(line: string | RegExp): boolean {
    return this.logs.records.some(({ message }) => message.join("").match(line));
  }

  async expectProbe(outbox: Outbox, path: string, status: number, body: RegExp): Promise<void> {
    let text = "";
    await this.until(() => `${path} to match ${body}, not ${text}`, async () => {
      const response = await createHealthApp(outbox, { timeout: { seconds: 1 } }).request(path);
      text = await response.text();
      return response.status === status && body.test(text);
    });
  }

  async until(what: string | (() => string), condition: () => unknown): Promise<void> {
    await waitFor(condition, { what: "", everyMs: 50 }).catch((cause) => {
      throw new Error(`${this.name}: gave up waiting for ${typeof what === "string" ? what : what()}`, { cause });
    });
  }

  /** Stops the workers, and checks that no connection outlives them. */
  async close(): Promise<void> {
    await this[Symbol.asyncDispose]();
    const { proxy } = this.site;
    await this.until(() => `${proxy?.open} connections to close`, () => !proxy?.open);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stack.disposeAsync();
    this.#stop.abort();
    await Promise.all(this.#running);
    await Promise.all(this.#outboxes.splice(0).map((outbox) => outbox.close()));
  }

  #open(receivers: Parameters<typeof createOutbox>[0]["receivers"]): Outbox {
    const settings = { poll: { milliseconds: 100 }, backoff: RETRY_LATER };
    const outbox = createOutbox({ name: this.name, storage: this.site.open(), receivers, settings });
    this.#outboxes.push(outbox);
    return outbox;
  }

  async #start(run: (onReady: () => void) => Promise<unknown>): Promise<void> {
    // On a busy machine, the first connection can take longer than a shortened deadline.
    await this.until("a worker to start", async () => {
      const ready = Promise.withResolvers<void>();
      const running = run(ready.resolve);
      try {
        await Promise.race([running, ready.promise]);
      } catch (error) {
        if (error instanceof DatabaseUnreachable) return false;
        throw error;
      }
      return this.#running.push(running);
    });
  }
}

/** Makes `close` also end the pool that the storage shares with the application. */
export function endingWith(storage: Storage, end: () => Promise<unknown>): Storage {
  const close = storage.close.bind(storage);
  return Object.assign(storage, { close: async () => void await close().then(end) });
}
