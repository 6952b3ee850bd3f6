import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import postgres from "postgres";
import { checkOutbox, createOutbox, type EventDefinition, fire, type Outbox, publish } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { writeExample, writeModule } from "../../support/doc_module.ts";
import { type StartedProcess, startProcess } from "../../support/processes.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import type { Cluster, ClusterKind, Host } from "./cluster.ts";
import { eventOf, keyOf, KEYS } from "./event.ts";

type Role = "publisher" | "consumer";

const FIRE_EVERY_MS = 200;
const MAX_EVENTS = 5000;
/** With the default settings, a failover and the redeliveries after it can take over a minute. */
const FAILOVER_MS = 100_000;

/**
 * A relay and a consumer, each in its own process, with the guide's example as their clients and with default settings.
 * The test's process fires numbered events, and the consumer writes each number to the table `handled`.
 */
export class Application implements AsyncDisposable {
  /** The number of the last event that was fired. The first is 1. */
  fired = 0;
  readonly database: FreshSchema;
  readonly #kind: ClusterKind;
  readonly #event: EventDefinition<{ n: number }>;
  readonly #outbox: Outbox;
  readonly #cleanup = new AsyncDisposableStack();
  readonly #workers = new Map<Role, StartedProcess>();
  #firing: Promise<void> | undefined;
  #isFiring = false;

  private constructor(kind: ClusterKind, database: FreshSchema) {
    this.#kind = kind;
    this.database = this.#cleanup.use(database);
    this.#event = eventOf(database.schema);
    // This process only fires, so it needs the publisher's key and no client.
    const unused = { name: "cluster", send: () => Promise.reject(new Error("Only the relay publishes")) };
    this.#outbox = this.#cleanup.use(createOutbox({
      storage: postgresStorage(database.url, { driver: postgres, schema: database.schema }),
      app: "shop",
      receivers: [publish(unused, this.#event, { receiverKey: "publisher" })],
    }));
  }

  /** Also creates the topic and runs the consumer once, as a deployed application has, so that its queue exists. */
  static async create(kind: ClusterKind, cluster: Cluster): Promise<Application> {
    await using cleanup = new AsyncDisposableStack();
    const application = cleanup.use(new Application(kind, await freshSchema(postgresUrls()[0]!.url)));
    await application.#outbox.storage.migrate();
    await application.database.sql.unsafe(`create table ${application.database.schema}.handled (n int)`);
    await cluster.createTopic?.(application.topic);
    const consumer = application.start("consumer", cluster.hosts);
    await consumer.line(/^ready$/);
    consumer.kill("SIGTERM");
    await consumer.exited;
    cleanup.move();
    return application;
  }

  get topic(): string {
    return this.database.schema;
  }

  /** Starts a worker whose client lists the first three of these hosts, in this order. */
  start(role: Role, hosts: readonly Host[], edit = (example: string) => example): StartedProcess {
    const { name, example, inListedOrder = (code) => code } = this.#kind;
    const { path } = this.#cleanup.use(
      example ? writeModule(example()) : writeExample("docs/messaging/brokers.md", name),
    );
    writeFileSync(path, edit(inListedOrder(withAddresses(readFileSync(path, "utf8"), hosts))));
    const args = [role, path, this.database.url, this.database.schema];
    // Under NODE_ENV=test, owed prints nothing by default, and kafkajs retries differently.
    const env = { NODE_ENV: "production", OWED_LOG: "warning" };
    const worker = this.#cleanup.use(startProcess(new URL("worker.ts", import.meta.url), { args, env }));
    this.#workers.set(role, worker);
    return worker;
  }

  /**
   * Starts the consumer as a supervisor would, and resolves once it is ready. `runConsumer` rejects if its broker is
   * unavailable at startup, as it is until a failover has ended. Any other end fails the test.
   */
  async superviseConsumer(hosts: readonly Host[]): Promise<void> {
    let consumer: StartedProcess;
    let hasEnded: boolean;
    const start = () => {
      hasEnded = false;
      consumer = this.start("consumer", hosts);
      void consumer.exited.then(() => hasEnded = true);
    };
    start();
    // The wait may span a whole outage.
    await this.until("the consumer to subscribe", () => {
      if (!hasEnded) return consumer.stdout.includes("ready");
      assert.match(this.logOf("consumer"), /Cannot subscribe to /);
      start();
    }, 4 * FAILOVER_MS);
  }

  startFiring(): void {
    this.#isFiring = true;
    this.#firing = this.#keepFiring();
  }

  /** Stops firing, and waits until no delivery is owed. */
  async finishPublishing(): Promise<void> {
    await this.#stopFiring();
    const isOwed = ({ status }: { status: string }) => ["pending", "claimed", "failed"].includes(status);
    await this.until("every delivery to settle", async () => !(await this.deliveries()).some(isOwed));
  }

  /** Waits until everything fired so far is published, and the consumer has handled a later event of each key. */
  async untilProgress(): Promise<void> {
    const last = this.fired;
    await this.until(`event ${last} to be published, and later ones handled`, async () => {
      const isPublished = [...await this.published()].filter((n) => n <= last).length === last;
      // On Kafka, a fault can stop the keys of one partition only.
      return isPublished && new Set((await this.handled()).filter((n) => n > last + 1).map(keyOf)).size === KEYS;
    });
  }

  /** Like `waitFor`. Its error quotes the workers' logs. */
  async until(what: string, condition: () => unknown, extraMs = FAILOVER_MS): Promise<void> {
    try {
      await waitFor(condition, { what, everyMs: 250, extraMs });
    } catch (error) {
      const logs = [...this.#workers.keys()].map((role) => `The ${role} wrote:\n${this.logOf(role)}`);
      throw new Error([(error as Error).message, ...logs].join("\n"));
    }
  }

  logOf(role: Role): string {
    const { stdout, stderr } = this.#workers.get(role)!;
    return [...stdout, ...stderr].join("\n");
  }

  /** The findings of `check`, one per line. */
  async findings(): Promise<string> {
    return (await checkOutbox(this.#outbox)).map(({ id, what }) => `${id} ${what}`).join("\n");
  }

  /** In the order of the events. */
  async deliveries(): Promise<{ status: string; attempts: number }[]> {
    const { sql, schema } = this.database;
    return await sql`select status, attempts from ${sql(schema)}.every_delivery order by id`;
  }

  /** The numbers of the events whose deliveries have succeeded. */
  async published(): Promise<Set<number>> {
    return new Set((await this.deliveries()).flatMap(({ status }, index) => status === "succeeded" ? [index + 1] : []));
  }

  /** The consumer's writes, in ascending order. */
  async handled(): Promise<number[]> {
    const { sql, schema } = this.database;
    return (await sql`select n from ${sql(schema)}.handled order by n`).map(({ n }) => n);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stopFiring().finally(() => this.#cleanup.disposeAsync());
  }

  async #stopFiring(): Promise<void> {
    this.#isFiring = false;
    await this.#firing;
  }

  async #keepFiring(): Promise<void> {
    while (this.#isFiring && this.fired < MAX_EVENTS) {
      await this.#outbox.transaction((tx) => fire(tx, this.#event({ n: this.fired + 1 })));
      this.fired++;
      await takeTime(FIRE_EVERY_MS);
    }
  }
}

/** Replaces an example's three addresses, such as `"nats1:4222"` or `host: "redis1", port: 6379`, with the hosts'. */
function withAddresses(example: string, hosts: readonly Host[]): string {
  const addresses = /"[a-z]+([123])(:|", port: )\d+/g;
  if (example.match(addresses)?.length !== 3) throw new Error(`Expected three addresses in:\n${example}`);
  return example.replace(addresses, (_, position, separator) => {
    const { machine, port } = hosts[position - 1]!;
    return `"${machine.address}${separator}${port}`;
  });
}
