/** The application: a receiver of each kind and a consumer, at default settings. */
import { AsyncLocalStorage } from "node:async_hooks";
import {
  type Broker,
  BrokerUnavailable,
  consumer,
  createOutbox,
  deliverTask,
  type Duration,
  event,
  fireAll,
  handle,
  type Outbox,
  publish,
  type Receiver,
  receiver,
  runConsumer,
  type RunConsumerOptions,
  runRelay,
  type Subscription,
  type TaskMessage,
} from "../../../mod.ts";
import { createHealthApp, type HealthApp } from "../../../src/http/mod.ts";
import { takeTime } from "../../support/wait_for.ts";
import type { Link } from "./database.ts";
import { type Call, type Handler, MAX_ATTEMPTS, type Order, type Probe, RECEIVERS, type World } from "./world.ts";

export const SCHEMA = ["create table prices (cents integer)", "create table entries (order_id integer, handler text)"];

/** What a deploy can change. */
export interface Release {
  /** The version of the event that it fires and delivers. */
  readonly version: number;
  /** The newest version that its consumer reads. */
  readonly reads: number;
  /** A receiver that it no longer lists. */
  readonly without?: Handler;
  /** Whether it lists the receiver `points`. */
  readonly hasPoints?: boolean;
  readonly orphanAfter?: Duration;
  /** What it does when `runConsumer` rejects because the broker is down. By default that fails the rehearsal. */
  readonly withoutBroker?: "restart" | "give up";
}

export type Role = "relay" | "consumer" | "tasks";

export interface ProbeAnswer {
  readonly probe: Probe;
  readonly status: number;
  readonly body: string;
}

const RESTART_AFTER_MS = 3_000;

/** The process whose workers run the current code. */
export const currentShop: AsyncLocalStorage<Shop> = new AsyncLocalStorage();

/** The calls that the current task has made. */
const taskCalls = new AsyncLocalStorage<Call[]>();

const placed = (version: number) =>
  event<Order>("orders.placed", {
    version,
    key: ({ customer }) => customer,
    ...version > 1 && { upgrade: (stored: unknown) => stored as Order },
  });

/** One process of the shop. It is simulated, so that it can run in virtual time. */
export class Shop {
  readonly world: World;
  readonly link: Link;
  readonly release: Release;
  readonly roles: readonly Role[];
  readonly outbox: Outbox;
  killedAt: number | undefined;
  readonly #Placed: ReturnType<typeof placed>;
  readonly #health: HealthApp;
  readonly #stopping = new AbortController();
  readonly #death = Promise.withResolvers<never>();
  /** The workers and requests that a graceful stop waits for. */
  readonly #running: Promise<unknown>[];

  constructor(world: World, link: Link, release: Release, roles: readonly Role[]) {
    this.world = world;
    this.link = link;
    this.release = release;
    this.roles = roles;
    const { version, without, orphanAfter } = release;
    this.#Placed = placed(version);
    this.#death.promise.catch(() => {});
    this.outbox = createOutbox({
      storage: link.storage,
      receivers: this.#receivers().filter(({ key }) => key !== without),
      tasks: { enqueue: (task) => Promise.resolve(world.tasks.push(task)) },
      settings: { maxAttempts: MAX_ATTEMPTS, ...orphanAfter && { orphanAfter } },
    });
    // A machine that runs several shops and their servers can exceed the default timeout.
    this.#health = createHealthApp(this.outbox, { timeout: { seconds: 10 } });
    this.#running = roles.map((role) =>
      currentShop.run(this, () => this.#work(role)).catch((error) => {
        if (this.killedAt === undefined) world.failures.push({ of: "worker", error });
      })
    );
  }

  /** Fires in one transaction, in which `first` runs too. */
  async place(orders: readonly Order[], first?: () => Promise<unknown>): Promise<void> {
    const request = this.outbox.transaction(async (tx) => {
      await first?.();
      await fireAll(tx, orders.map((order) => this.#Placed(order)));
    });
    this.#running.push(request.catch(() => {}));
    await request;
    const listed: Handler[] = RECEIVERS.filter((handler) => handler !== this.release.without);
    if (this.release.hasPoints) listed.push("points");
    for (const order of orders) for (const handler of listed) this.world.owe(order, handler);
  }

  async probe(probe: Probe): Promise<ProbeAnswer> {
    const response = await currentShop.run(this, () => this.#health.request(probe));
    return { probe, status: response.status, body: await response.text() };
  }

  get isRunning(): boolean {
    return !this.#stopping.signal.aborted;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#running);
    await this.outbox.close();
    this.link.sever();
  }

  /** From now on, nothing that this process does reaches the database, the queues, the record or the log. */
  kill(): void {
    if (this.killedAt !== undefined) return;
    this.killedAt = Date.now();
    this.world.kills.push(this.killedAt);
    this.link.sever();
    this.#death.reject(new Error("The process was killed"));
    currentShop.run(this, () => this.stop()).catch(() => {});
  }

  #receivers(): Receiver[] {
    const Placed = this.#Placed;
    const broker: Broker = {
      name: "queue",
      send: async (message) => {
        const order: Order = JSON.parse(new TextDecoder().decode(message.body)).payload;
        await this.#call("publish", [order]);
        this.world.messages.push(message);
        this.world.owe(order, "billing");
      },
    };
    return [
      receiver(Placed, "mail", (order) => this.#call("mail", [order])),
      receiver(Placed, "books", async (order, ctx) => this.#call("books", [order], (await ctx.transaction()).client)),
      receiver(Placed, "report", (orders) => this.#call("report", orders), { batch: { max: 100 } }),
      receiver(Placed, "sync", (order) => this.#call("sync", [order]), { ordered: true, onDead: "block" }),
      receiver(Placed, "hooks", (order, { target }) => this.#call(`hooks ${target as "a" | "b"}`, [order]), {
        targets: () => ["a", "b"],
      }),
      publish(broker, Placed, { receiverKey: "publish" }),
      receiver(Placed, "encode", (order) => this.#call("encode", [order]), { site: "task" }),
      receiver(Placed, "crm", (order) => this.#call("crm", [order]), {
        circuitBreaker: true,
        giveUpAfter: { days: 2 },
      }),
      ...this.release.hasPoints ? [receiver(Placed, "points", (order) => this.#call("points", [order]))] : [],
    ];
  }

  async #work(role: Role): Promise<unknown> {
    const { outbox, world } = this;
    const { signal } = this.#stopping;
    const options = {
      signal,
      grace: { seconds: 30 },
      workerId: `${role}-${crypto.randomUUID().slice(0, 8)}`,
      waitForDatabase: true,
    };
    if (role === "relay") return await runRelay(outbox, options);
    if (role === "tasks") return await world.tasks.serve((task) => this.#runTask(task), signal);
    return await this.#consume(options);
  }

  async #consume(options: RunConsumerOptions): Promise<void> {
    const { outbox, world, release: { reads, withoutBroker } } = this;
    const bill = handle(placed(reads), (order, { client }) => this.#call("billing", [order], client));
    const subscription: Subscription = {
      name: "queue",
      run: (_queues, receive, { onReady, signal }) => {
        if (world.refusesSubscriptions) return Promise.reject(new BrokerUnavailable("queue", "it is down"));
        onReady();
        return world.messages.serve((sent, redelivered) => this.#whileAlive(receive({ ...sent, redelivered })), signal);
      },
    };
    const billing = consumer("billing", { outbox, handlers: { "orders.placed": bill } });
    while (true) {
      try {
        await runConsumer(billing, subscription, options);
        return;
      } catch (error) {
        if (withoutBroker === undefined || !(error instanceof BrokerUnavailable)) throw error;
        if (withoutBroker === "give up" || !this.isRunning) return;
        await takeTime(RESTART_AFTER_MS);
      }
    }
  }

  async #runTask(task: TaskMessage): Promise<void> {
    const calls: Call[] = [];
    try {
      await this.#whileAlive(taskCalls.run(calls, () => deliverTask(this.outbox, task)));
    } catch (error) {
      for (const call of calls) call.isRejectedTask = true;
      throw error;
    }
  }

  /** The body of every handler: records a call of `#act`. */
  async #call(handler: Handler, orders: readonly Order[], client?: unknown): Promise<void> {
    if (this.killedAt !== undefined) return await this.#death.promise;
    const call: Call = { startedAt: Date.now(), process: this, state: "running" };
    for (const order of orders) this.world.owe(order, handler).calls.push(call);
    taskCalls.getStore()?.push(call);
    try {
      await this.#whileAlive(Promise.all(orders.map((order) => this.#act(handler, order, client))));
      call.state = "returned";
    } catch (error) {
      call.state = "threw";
      throw error;
    } finally {
      call.endedAt = Date.now();
    }
  }

  async #act(handler: Handler, order: Order, client: unknown): Promise<void> {
    const { id, takesMs, fails, error = "no such country", crashes, isStale } = order;
    const { world, link } = this;
    if (client) {
      await link.execute(client, "select * from prices");
      await link.execute(client, `insert into entries (order_id, handler) values (${id}, '${handler}')`);
    }
    await takeTime(takesMs?.[handler] ?? 10);
    while (world.hung.has(handler)) await takeTime(1_000);
    if (world.hasBug && crashes === handler) this.kill();
    if (world.hasBug && fails === handler) throw new Error(error);
    if (world.hasBug && isStale && client) await link.sendStaleStatement(client);
    if (!world.down.has(handler)) return;
    if (handler === "publish") throw new BrokerUnavailable("queue", "it is down");
    throw Object.assign(new Error("the partner answered 503"), { name: "PartnerDown" });
  }

  #whileAlive<T>(work: Promise<T>): Promise<T> {
    return Promise.race([this.#death.promise, work]);
  }
}
