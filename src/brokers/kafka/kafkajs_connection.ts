import type { LossGuard, LossRisk } from "../shared/loss_guard.ts";
import { replyWithin } from "../shared/timeouts.ts";
import { causeOf, isMetadataError, rejectionOf } from "./errors.ts";
import { ConfirmingSender } from "./kafkajs_confirms.ts";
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

/** The client retries a node that is cut off for minutes. Its retries after Kafka's own refusals end sooner than this. */
const REPLY_LIMIT_MS = 25_000;

/** A producer and its state. */
interface Session {
  readonly producer: KafkaProducer;
  connecting?: Promise<void> | undefined;
  activeSends: number;
  isUsed?: boolean;
}

/**
 * Sends with `kafkajs`, and keeps one topic's failure from the others.
 *
 * A producer asks for the metadata of every topic that it has ever used. If one is deleted, forbidden or offline, the
 * whole request fails, with an error that names no topic. After such an error the shared producer is replaced, and the
 * topic uses temporary producers until it accepts a batch. Their errors can only be that topic's own.
 *
 * The shared producer is also replaced if it gets no reply, because it would keep sending to the same frozen host.
 */
export class KafkaJsConnection implements ProducerConnection {
  readonly #sender: ConfirmingSender;
  readonly #guard: LossGuard;
  readonly #factory: KafkaProducerFactory | undefined;
  /** The sessions whose producers came from the factory, and have yet to be disconnected. */
  readonly #owned = new Set<Session>();
  readonly #isolatedTopics = new Set<string>();
  #shared: Session;
  #canReplace: boolean;
  #isClosed = false;

  /**
   * @param factory what created the producer, unless the application owns it
   * @param broker the broker's name, for the log
   */
  constructor(producer: KafkaProducer, factory: KafkaProducerFactory | undefined, broker: string, guard: LossGuard) {
    this.#sender = new ConfirmingSender(broker, guard);
    this.#guard = guard;
    this.#factory = factory;
    this.#canReplace = factory !== undefined;
    this.#shared = this.#open(producer);
  }

  async send(topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    if (this.#isolatedTopics.has(topic)) return await this.#sendIsolated(topic, records);
    const session = this.#shared;
    const errors = await this.#sendWith(session, topic, records);
    if (this.#isClosed) return errors;
    const hasMetadataError = errors.some(isMetadataError);
    if (session === this.#shared && (hasMetadataError || errors.some(isNoReply))) this.#replaceShared();
    if (!hasMetadataError || !this.#canReplace) return errors;
    this.#isolatedTopics.add(topic);
    const failed = records.filter((_, i) => errors[i] !== undefined);
    const results = await this.#sendIsolated(topic, failed).catch((error) => failed.map(() => failureFrom(error)));
    const resent = new Map(failed.map((record, i) => [record, results[i]]));
    return records.map((record) => resent.get(record));
  }

  adviceFor(error: unknown): string | undefined {
    if (this.#canReplace || !isMetadataError(error)) return undefined;
    return "kafkajs also reports this for any other topic that the producer has used; to keep topics apart, pass " +
      "() => kafka.producer() to kafkaBroker";
  }

  /** The send that found the stall may have replaced the producer already. */
  replaceProducer(): void {
    if (this.#shared.isUsed) this.#replaceShared();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#owned].map(async ({ producer, connecting }) => {
      await connecting?.catch(() => {});
      await disconnect(producer);
    }));
  }

  async #sendIsolated(topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    const errors = await this.#sendWith(this.#open(createProducer(this.#factory!)), topic, records);
    if (errors.includes(undefined) && !errors.some(isMetadataError)) this.#isolatedTopics.delete(topic);
    return errors;
  }

  async #sendWith(session: Session, topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    session.activeSends++;
    session.isUsed = true;
    try {
      await (session.connecting ??= session.producer.connect());
      const errors = await this.#sender.send({ send: (batch) => this.#sendInTime(session, batch) }, topic, records);
      if (errors.some((error) => error !== undefined && !rejectionOf(error))) session.connecting = undefined;
      return errors;
    } catch (error) {
      session.connecting = undefined;
      // With SASL, a frozen first host fails connect() itself.
      if (isNoReply(error) && session === this.#shared && !this.#isClosed) this.#replaceShared();
      throw notConnected(error);
    } finally {
      session.activeSends--;
      this.#disconnectIfUnused(session);
    }
  }

  /** A producer that cannot be replaced is waited for, because its next send would fare no better. */
  #sendInTime(session: Session, batch: unknown): Promise<unknown> {
    session.activeSends++;
    const sending = Promise.try(() => session.producer.send(batch)).finally(() => {
      session.activeSends--;
      this.#disconnectIfUnused(session);
    });
    return this.#canReplace ? replyWithin(REPLY_LIMIT_MS, "a write", sending) : sending;
  }

  #open(producer: KafkaProducer): Session {
    this.#guard.refuseAtStartup(idempotenceRiskOf(producer));
    const session: Session = { producer, activeSends: 0 };
    if (this.#factory) this.#owned.add(session);
    return session;
  }

  #replaceShared(): void {
    const previous = this.#shared;
    const producer = this.#factory ? createProducer(this.#factory) : previous.producer;
    // A factory may return the same producer each time.
    this.#canReplace = producer !== previous.producer;
    if (!this.#canReplace) return;
    this.#shared = this.#open(producer);
    this.#disconnectIfUnused(previous);
  }

  /** Waits for the last send, because one that is still retrying would connect again. */
  #disconnectIfUnused(session: Session): void {
    if (session === this.#shared || session.activeSends > 0 || !this.#owned.delete(session)) return;
    disconnect(session.producer).catch(() => {});
  }
}

/**
 * After a failed request, an idempotent producer gives its sequence numbers to the next records, although Kafka may have
 * stored the request. Kafka then acknowledges those records as duplicates, and does not store them.
 */
function idempotenceRiskOf(producer: KafkaProducer): LossRisk | undefined {
  if ((producer as { isIdempotent?(): boolean }).isIdempotent?.() !== true) return undefined;
  return {
    reason: "an idempotent producer of kafkajs drops those that follow a failed request",
    remedy: "remove the option idempotent",
  };
}

function isNoReply(error: unknown): boolean {
  return error !== undefined && causeOf(error) === "noReply";
}
