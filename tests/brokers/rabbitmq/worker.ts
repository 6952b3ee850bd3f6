import { Buffer } from "node:buffer";
import { type Channel, type ChannelModel, type ConfirmChannel, connect } from "amqplib";
import { rabbitmqSubscription } from "../../../src/brokers/rabbitmq/mod.ts";
import { workRabbitmqTasks } from "../../../src/brokers/rabbitmq/tasks.ts";
import { waitFor } from "../../support/wait_for.ts";

export const KINDS = ["subscription", "task worker"] as const;

/** Consumes a private queue, two messages at a time. One whose name starts with "long" is held on its first run. */
export class Worker implements AsyncDisposable {
  readonly queue = `owed-test-${crypto.randomUUID()}`;
  readonly ran: string[] = [];
  readonly connections: ChannelModel[] = [];
  readonly channels: Channel[] = [];
  /** On a connection of its own. */
  readonly control: ConfirmChannel;
  readonly #connection: ChannelModel;
  readonly #finished = Promise.withResolvers<void>();
  #stop = (): Promise<void> => Promise.resolve();

  private constructor(connection: ChannelModel, control: ConfirmChannel) {
    this.#connection = connection;
    this.control = control;
  }

  static async start(url: string, kind: typeof KINDS[number], source: "channel" | "function"): Promise<Worker> {
    const connection = await connect(url);
    const worker = new Worker(connection, await connection.createConfirmChannel());
    const open = async () => {
      const connection = (await connect(url)).on("error", () => {});
      worker.connections.push(connection);
      worker.channels.push(await connection.createChannel());
      return worker.channels.at(-1)!;
    };
    const channel = source === "function" ? open : await open();
    const { queue } = worker;
    if (kind === "task worker") {
      worker.#stop = await workRabbitmqTasks(channel, queue, (task) => worker.#handle(task), { concurrency: 2 });
      return worker;
    }
    const [stop, ready] = [new AbortController(), Promise.withResolvers<void>()];
    const running = rabbitmqSubscription(channel, { exchange: "amq.topic" }).run(
      [{ name: queue, topic: queue }],
      ({ body }) => worker.#handle(JSON.parse(new TextDecoder().decode(body))),
      { concurrency: 2, signal: stop.signal, onReady: ready.resolve },
    );
    await Promise.race([ready.promise, running]);
    worker.#stop = () => (stop.abort(), running);
    return worker;
  }

  /** Sends a message, once the queue exists. */
  async send(name: string): Promise<void> {
    await waitFor(async () => {
      const channel = (await this.#connection.createChannel()).on("error", () => {});
      return await channel.checkQueue(this.queue).then(async ({ consumerCount }) => {
        await channel.close();
        return consumerCount > 0;
      }, () => false);
    }, { what: "a consumer", everyMs: 100 });
    this.control.sendToQueue(this.queue, Buffer.from(JSON.stringify({ deliveryId: name })));
    await this.control.waitForConfirms();
  }

  /** Sends a message, and waits until its handling starts. */
  async run(name: string): Promise<void> {
    await this.send(name);
    await waitFor(() => this.ran.includes(name), { what: `the message "${name}"` });
  }

  finishLongOnes(): void {
    this.#finished.resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.finishLongOnes();
    await this.#stop();
    await this.control.deleteQueue(this.queue);
    await Promise.allSettled([this.#connection, ...this.connections].map((connection) => connection.close()));
  }

  async #handle({ deliveryId: name }: { readonly deliveryId: string }): Promise<void> {
    const isHeld = name.startsWith("long") && !this.ran.includes(name);
    this.ran.push(name);
    if (isHeld) await this.#finished.promise;
  }
}
