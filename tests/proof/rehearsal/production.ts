import { checkOutbox } from "../../../mod.ts";
import { realSleep } from "../../../src/util/clock.ts";
import type { Database } from "./database.ts";
import { type ProbeAnswer, type Release, type Role, SCHEMA, Shop } from "./shop.ts";
import { type Order, PROBES, World } from "./world.ts";

const ORDER_EVERY_MS = 10_000;
export const EVERY_ROLE: readonly Role[] = ["relay", "consumer", "tasks"];

/** The deployed shop: a web process that fires, and processes that work. */
export class Production implements AsyncDisposable {
  readonly database: Database;
  readonly world: World = new World();
  release: Release = { version: 1, reads: 1 };
  web!: Shop;
  workers: Shop[] = [];
  #lastId = 0;

  private constructor(database: Database) {
    this.database = database;
  }

  static async open(database: Database): Promise<Production> {
    for (const statement of SCHEMA) await database.query(statement);
    const production = new Production(database);
    await production.deploy();
    return production;
  }

  async start(roles: readonly Role[] = EVERY_ROLE, release: Release = this.release): Promise<Shop> {
    const shop = new Shop(this.world, await this.database.link(), release, roles);
    if (roles.length > 0) this.workers.push(shop);
    return shop;
  }

  /** Starts new processes, and then stops the old ones gracefully. */
  async deploy(release: Release = this.release, roles: readonly Role[] = EVERY_ROLE): Promise<void> {
    const old = [this.web, ...this.workers.splice(0)];
    this.release = release;
    await this.start(roles);
    this.web = await this.start([]);
    await Promise.all(old.map((shop) => shop?.stop()));
  }

  async killAndRestart(): Promise<void> {
    for (const shop of this.workers.splice(0)) shop.kill();
    await this.start();
  }

  /** New orders, by default each of another customer. */
  orders(length: number, details: Partial<Order> = {}): Order[] {
    return Array.from({ length }, () => ({ id: ++this.#lastId, customer: `customer ${this.#lastId}`, ...details }));
  }

  /** Places ordinary orders of three regular customers until the signal aborts. */
  async trade(signal: AbortSignal): Promise<void> {
    const openedAt = Date.now();
    while (!signal.aborted) {
      await this.web.place(this.orders(1, { customer: `regular ${this.#lastId % 3}` }))
        .catch((error) => this.world.failures.push({ of: "order", error }));
      // Orders thin out during a long incident, which keeps an hour of virtual time cheap.
      await realSleep(Math.max(ORDER_EVERY_MS, (Date.now() - openedAt) / 20), signal);
    }
  }

  /** What `owed check` prints. Like the command, it runs in a new process. */
  async check(): Promise<string[]> {
    const operator = await this.start([]);
    try {
      return (await checkOutbox(operator.outbox)).map(({ id, what }) => `${id} ${what}`);
    } catch (error) {
      return [String(error)];
    } finally {
      await operator.stop();
    }
  }

  /** Asks both probes of every process. Leaves out a process that was stopped or killed meanwhile. */
  async probe(): Promise<ProbeAnswer[]> {
    const ask = async (shop: Shop): Promise<ProbeAnswer[]> => {
      const answers = await Promise.all(PROBES.map((probe) => shop.probe(probe)));
      return shop.isRunning ? answers : [];
    };
    return (await Promise.all([this.web, ...this.workers].filter(({ isRunning }) => isRunning).map(ask))).flat();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const shop of [this.web, ...this.workers]) shop.kill();
    await this.database[Symbol.asyncDispose]();
  }
}
