import { completesWithin } from "../../util/timeout.ts";
import type { LossGuard } from "../shared/loss_guard.ts";
import { ClientsInUse } from "./clients_in_use.ts";
import { acksRiskOf, checkPrivateMembers } from "./confluent.ts";
import { ConfluentAdmin } from "./confluent_admin.ts";
import { ConfluentLogin } from "./confluent_login.ts";
import { FATAL, hasCode, WRONG_STATE } from "./errors.ts";
import {
  createProducer,
  disconnect,
  type KafkaProducer,
  type KafkaProducerFactory,
  type KafkaRecord,
  notConnected,
  type ProducerConnection,
} from "./producer.ts";

/** Confluent's client tries to connect for 30 seconds or more. Sends report the outage sooner, while it keeps trying. */
const CONNECT_WAIT_MS = 5000;

/** Sends with a producer of Confluent's client, and replaces it when it fails. */
export class ConfluentConnection implements ProducerConnection {
  readonly admin: ConfluentAdmin | undefined;
  readonly #inUse = new ClientsInUse(disconnect);
  readonly #factory: KafkaProducerFactory | undefined;
  readonly #guard: LossGuard;
  /** Undefined only if there is a factory. */
  #producer: KafkaProducer | undefined;
  #login: ConfluentLogin | undefined;
  #connecting: Promise<void> | undefined;
  #isConnected = false;
  #isClosed = false;

  /** @param factory what created the producer, unless the application owns it */
  constructor(producer: KafkaProducer, factory: KafkaProducerFactory | undefined, guard: LossGuard) {
    this.#guard = guard;
    this.#producer = producer;
    this.#factory = factory;
    checkPrivateMembers(producer);
    // The client's admin depends on that member too.
    if ("_getInternalClient" in producer) this.admin = new ConfluentAdmin((request) => this.#withProducer(request));
  }

  send(topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    return this.#withProducer((producer) => {
      this.#guard.refuse(acksRiskOf(producer));
      // librdkafka forms its own batches. One call per record gives each its result, so accepted ones are not resent.
      return Promise.all(records.map((record) =>
        producer.send({ topic, messages: [record] }).then(
          () => undefined,
          (error) => hasCode(error, FATAL) || hasCode(error, WRONG_STATE) ? this.#discard(producer, error) : error,
        )
      ));
    });
  }

  /** A producer that is still connecting tries every host by itself. */
  replaceProducer(): void {
    if (this.#isConnected) this.#retire(this.#producer!);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#factory) await this.#login?.cancel();
    await this.#connecting?.catch(() => {});
    await Promise.all([this.#factory && this.#producer && disconnect(this.#producer), this.#inUse.closeRetired()]);
  }

  async #withProducer<T>(request: (producer: KafkaProducer) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new Error("the broker is closed");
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
      if (producer === this.#producer) this.#isConnected = true;
      return await request(producer);
    });
  }

  /** A Confluent producer cannot connect twice, so a failed one must be replaced. Returns the error to report. */
  #discard(producer: KafkaProducer, error: Error): Error {
    if (!this.#factory) {
      return new Error(`this producer cannot reconnect; pass () => kafka.producer() instead: ${error.message}`);
    }
    if (producer === this.#producer) this.#retire(producer);
    return error;
  }

  #retire(producer: KafkaProducer): void {
    this.#inUse.retire(producer);
    this.#producer = this.#login = this.#connecting = undefined;
    this.#isConnected = false;
  }
}
