import { describeCause, withFailureCause } from "../../util/failure_policy.ts";
import { logger } from "../../util/log.ts";
import { completesWithin } from "../../util/timeout.ts";
import type { LossGuard } from "../shared/loss_guard.ts";
import { StallWatch } from "../shared/stall_watch.ts";
import { timeouts } from "../shared/timeouts.ts";
import { ClientsInUse } from "./clients_in_use.ts";
import { acksRiskOf, checkPrivateMembers } from "./confluent.ts";
import { ConfluentAdmin } from "./confluent_admin.ts";
import { ConfluentLogin } from "./confluent_login.ts";
import { FATAL, hasCode, rejectionOf, WRONG_STATE } from "./errors.ts";
import {
  createProducer,
  disconnect,
  failureFrom,
  type KafkaProducer,
  type KafkaProducerFactory,
  type KafkaRecord,
  notConnected,
  type ProducerConnection,
} from "./producer.ts";

/** Confluent's client tries to connect for 30 seconds or more. Sends report the outage sooner, while it keeps trying. */
const CONNECT_WAIT_MS = 5000;
/** How often an overdue send looks for new leaders within `timeouts.stallMs`. */
const LOOKUPS_PER_STALL = 10;

/** Sends with a producer of Confluent's client, and replaces it when it fails. */
export class ConfluentConnection implements ProducerConnection {
  readonly admin: ConfluentAdmin | undefined;
  readonly #inUse = new ClientsInUse(disconnect);
  readonly #factory: KafkaProducerFactory | undefined;
  readonly #guard: LossGuard;
  readonly #stalls: StallWatch;
  /** Undefined only if there is a factory. */
  #producer: KafkaProducer | undefined;
  #login: ConfluentLogin | undefined;
  #connecting: Promise<void> | undefined;
  #isClosed = false;

  /**
   * @param factory what created the producer, unless the application owns it
   * @param broker the broker's name, for the log
   */
  constructor(producer: KafkaProducer, factory: KafkaProducerFactory | undefined, broker: string, guard: LossGuard) {
    this.#stalls = new StallWatch(broker, logger(["publishing"]));
    this.#guard = guard;
    this.#producer = producer;
    this.#factory = factory;
    checkPrivateMembers(producer);
    // The client's admin depends on that member too.
    if ("_getInternalClient" in producer) this.admin = new ConfluentAdmin((request) => this.#withProducer(request));
  }

  send(topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    return this.#withProducer(async (producer) => {
      this.#guard.refuse(acksRiskOf(producer));
      // librdkafka forms its own batches. One call per record gives each its result, so accepted ones are not resent.
      const sending = Promise.all(records.map((record) =>
        producer.send({ topic, messages: [record] }).then(
          () => undefined,
          (error) => hasCode(error, FATAL) || hasCode(error, WRONG_STATE) ? this.#discard(producer, error) : error,
        )
      ));
      await this.#lookForLeaders(producer, topic, sending);
      return await sending;
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#factory) await this.#login?.cancel();
    await this.#connecting?.catch(() => {});
    await this.admin?.untilIdle();
    await Promise.all([this.#factory && this.#producer && disconnect(this.#producer), this.#inUse.closeRetired()]);
  }

  /**
   * A leader that is cut off lets writes time out, for which librdkafka does not look for a new leader. But each reply
   * to the admin names a node at random for its next request, and the producer keeps the newest leader that it hears of.
   * If that node is the one that holds the write, the request waits behind it, and only a new producer helps.
   */
  async #lookForLeaders(producer: KafkaProducer, topic: string, sending: Promise<unknown[]>): Promise<void> {
    const work = `publishing to topic "${topic}"`;
    const since = performance.now();
    while (!await completesWithin(sending, timeouts.stallMs / LOOKUPS_PER_STALL) && !this.#isClosed) {
      // The application may disconnect its own producer at any time, which the client's admin does not survive.
      const asking = this.#factory ? this.admin?.askRandomNode(topic) : this.admin?.partitionsOf(topic);
      const lookup = asking?.then(() => undefined, failureFrom);
      const error = await Promise.race([sending, lookup]);
      const hasEnded = Array.isArray(error);
      if (hasEnded) break;
      // The client also holds messages for a topic that is missing, in case it is being created.
      if (rejectionOf(error)) continue;
      const mustLeave = this.#stalls.onSetback(work, { reason: describeCause("noReply"), since });
      // Another topic's stall may have replaced the producer, which then hears of no new leader.
      if (producer !== this.#producer || (mustLeave && error !== undefined && this.#factory)) {
        const failure = new Error("no answer to a write", { cause: error });
        throw this.#discard(producer, withFailureCause(failure, "noReply"));
      }
    }
    this.#stalls.onProgress(work);
  }

  async #withProducer<T>(request: (producer: KafkaProducer) => Promise<T>): Promise<T> {
    this.#requireOpen();
    const producer = this.#producer ??= createProducer(this.#factory!);
    const login = this.#login ??= new ConfluentLogin(producer);
    const connecting = this.#connecting ??= login.connected.catch((error) => {
      // The application has called connect() itself.
      if (hasCode(error, WRONG_STATE)) return;
      throw notConnected(this.#discard(producer, error));
    });
    return await this.#inUse.use(producer, async () => {
      if (!await completesWithin(connecting, CONNECT_WAIT_MS)) {
        throw login.rejection ?? new Error("the producer has not connected yet");
      }
      this.#requireOpen();
      return await request(producer);
    });
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new Error("the broker is closed");
  }

  /** A Confluent producer cannot connect twice, so a failed one must be replaced. Returns the error to report. */
  #discard(producer: KafkaProducer, error: Error): Error {
    if (!this.#factory) {
      return new Error(`this producer cannot reconnect; pass () => kafka.producer() instead: ${error.message}`);
    }
    if (producer === this.#producer) {
      this.#inUse.retire(producer);
      this.#producer = this.#login = this.#connecting = undefined;
    }
    return error;
  }
}
