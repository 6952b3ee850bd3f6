import { rejectUnknownOptions, requireName } from "../../util/validation.ts";
import { PermanentFailure } from "../../retry/control_errors.ts";
import { type Duration, millisecondsOf } from "../../util/duration.ts";
import { BrokerUnavailable, TopicUnavailable } from "../../errors.ts";
import { encodeHeader } from "../../messaging/cloud_event.ts";
import type { Broker, OutgoingMessage, SendOptions } from "../../messaging/broker.ts";
import { beforeSending, type FailureCause, withFailureCause } from "../../util/failure_policy.ts";
import { logger } from "../../util/log.ts";
import { causeOf } from "./causes.ts";
import { Failover, ping } from "./connection.ts";
import {
  declareStream,
  encodeToken,
  hasCause,
  isClosed,
  lossRiskOf,
  type NatsStreams,
  requireClient,
  requireOpenedClient,
  resolveStreamSettings,
  type StreamSettings,
  subjectOf,
} from "./stream.ts";
import { describeClientError, needsRepair, tooLarge, unavailable } from "../shared/errors.ts";
import { LossGuard, type LossOptions } from "../shared/loss_guard.ts";
import { ServerState } from "../shared/server_state.ts";
import { unlessAborted } from "../shared/unless_aborted.ts";

/** The required part of the client returned by `jetstream(connection)` in `@nats-io/jetstream`. */
export interface NatsPublishingClient {
  /** Publishes a message and resolves with the server's acknowledgement. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  publish(subject: string, payload: Uint8Array, options: any): Promise<any>;
  /** Returns the manager used to declare the stream. */
  jetstreamManager(checkAPI?: boolean): Promise<{ readonly streams: NatsStreams }>;
}

/** Options of {@linkcode natsBroker}. */
export interface NatsBrokerOptions extends LossOptions {
  /** The client package's `headers` function, which is the only way to create message headers. */
  readonly headers: () => { set(name: string, value: string): unknown };
  /** The stream, created on first send if missing. Default `"facts"`. */
  readonly stream?: string;
  /** The prefix of subjects: topic `order.placed` becomes `facts.order.placed`. Default: the stream's name. */
  readonly subjectPrefix?: string;
  /**
   * The replicas of a stream that this adapter creates, 1 to 5. Set it on publishers and subscriptions. Default: 3 on a
   * cluster, where 1 needs `acceptLoss`, and otherwise 1.
   */
  readonly replicas?: number;
  /** The deduplication window of a stream that this adapter creates, at least 100 ms. Default 2 minutes. */
  readonly duplicateWindow?: Duration;
  /** The name used in errors, logs and the publisher's default key. Default `"nats"`. */
  readonly name?: string;
}

const log = logger(["publishing"]);
const OPTIONS = ["headers", "stream", "subjectPrefix", "replicas", "duplicateWindow", "name", "acceptLoss"];
const TOO_LARGE_FOR_STREAM = 10054;
const OTHER_STREAM = 10060;
const STORE_FAILED = 10077;
const HEADERS_TOO_LARGE = 10097;
const OR_USE_MAX_AGE = "or replace it with max_age, because consuming frees no space";

/**
 * Publishes to one NATS JetStream stream and waits for its acknowledgement. The stream drops a republished message
 * within its duplicate window. The message id combines the event id and subject, so one event can go to several topics.
 * An existing stream is used unchanged; it must have `limits` retention and cover all subjects under the prefix.
 * Publishing waits, without using attempts, while the stream is full or can lose messages: if it is in memory, writes
 * asynchronously, has one replica on a cluster, or has a limit that discards old messages.
 *
 * @param client a JetStream client, or a function that creates one on first send and again once the connection is
 * closed. The client handles reconnects, and its `timeout` limits the wait for an acknowledgement
 * @throws {TypeError | RangeError} for an option that is missing, unknown, of the wrong type or out of range
 *
 * @example
 * ```ts no-run
 * import { jetstream } from "@nats-io/jetstream";
 * import { connect, headers } from "@nats-io/transport-node";
 * import { event, publish } from "@owed/outbox";
 * import { natsBroker } from "@owed/outbox/nats";
 *
 * const OrderPlaced = event<{ orderId: number }>("order.placed", { key: ({ orderId }) => `order-${orderId}` });
 * const servers = "nats://localhost:4222";
 * const broker = natsBroker(async () => jetstream(await connect({ servers, maxReconnectAttempts: -1 })), { headers });
 * const publisher = publish(broker, OrderPlaced);
 * console.log(publisher.key); // publish.nats
 * ```
 */
export function natsBroker(
  client: NatsPublishingClient | (() => Promise<NatsPublishingClient>),
  options: NatsBrokerOptions,
): Broker {
  requireClient(client, "publish to NATS");
  options ??= {} as NatsBrokerOptions; // The missing `headers` is reported below.
  rejectUnknownOptions(options, OPTIONS, "publish to NATS");
  const { headers, duplicateWindow, name = "nats" } = options;
  if (typeof headers !== "function") {
    throw new TypeError(
      `Cannot publish to NATS: headers must be the function exported by @nats-io/transport-node or your transport package`,
    );
  }
  requireName(name, "publish to NATS", "the broker's name");
  const windowMs = duplicateWindow && millisecondsOf(duplicateWindow, "duplicateWindow of a NATS broker");
  if (windowMs !== undefined && windowMs < 100) {
    throw new RangeError(`Cannot use duplicateWindow of a NATS broker: it must be at least 100 ms, got ${windowMs} ms`);
  }
  const settings = resolveStreamSettings("publish to NATS", options, windowMs);
  const open = typeof client === "function" ? client : () => Promise.resolve(client);
  const sender = new Sender(open, settings, name, new LossGuard(name, options, "publish to NATS"));
  return {
    name,
    async send(message, { signal }: SendOptions) {
      signal.throwIfAborted();
      const subject = checkedSubject(settings, message);
      const outgoing: Outgoing = [subject, message.body, {
        msgID: `${message.id}/${subject}`,
        headers: headersOf(message, headers),
        expect: { streamName: settings.stream },
      }];
      try {
        await unlessAborted(sender.send(outgoing, signal), signal);
      } catch (error) {
        throw signal.aborted || error instanceof BrokerUnavailable
          ? error
          : failureOf(error, message, subject, settings, name);
      }
    },
  };
}

type Outgoing = [subject: string, body: Uint8Array, options: unknown];

type Ready = Promise<NatsPublishingClient>;

/** Connects and declares the stream on demand, then publishes to it. */
class Sender {
  readonly #open: () => Ready;
  readonly #settings: StreamSettings;
  readonly #name: string;
  readonly #guard: LossGuard;
  readonly #failover: Failover;
  readonly #ready = new ServerState(() => this.#prepare());
  #client: Ready | undefined;
  /** The client, from its last test of the connection until a send fails. */
  #tested: NatsPublishingClient | undefined;
  /** The server logs each denied request, so the stream is then looked up only after a failure. */
  #mayReadStream = true;

  constructor(open: () => Ready, settings: StreamSettings, name: string, guard: LossGuard) {
    this.#open = open;
    this.#settings = settings;
    this.#name = name;
    this.#guard = guard;
    this.#failover = new Failover("publishing", name, log);
  }

  /** Preserves call order. */
  async send(outgoing: Outgoing, signal: AbortSignal): Promise<void> {
    const client = await this.#ready.get();
    if (signal.aborted) return;
    const since = performance.now();
    try {
      const ack = await client.publish(...outgoing);
      // A cluster of NATS 2.10 remembers the id of a message that it failed to store, as when its stream was full.
      if (ack?.seq === 0) throw new Error("NATS takes it for a duplicate until its duplicate window has passed");
      this.#failover.onProgress();
    } catch (error) {
      this.#failover.onFailure(client, error, since);
      if (hasNoResponders(error) || isUnanswered(error)) this.#distrust(client, error);
      throw error;
    }
  }

  /** Makes the next send test the connection and declare the stream again, which shows whether this is an outage. */
  #distrust(client: NatsPublishingClient, error: unknown): void {
    if (this.#tested !== client) return;
    this.#tested = undefined;
    if (isClosed(error)) this.#client = undefined;
    this.#ready.expire();
  }

  async #prepare(): Ready {
    const tested = this.#tested;
    if (tested === undefined) return this.#tested = await this.#connect();
    try {
      if (this.#mayReadStream && !this.#guard.acceptsLoss) await this.#checkStream(tested);
      return tested;
    } catch (error) {
      this.#distrust(tested, error);
      throw this.#unusableStream(causeOf(error), error);
    }
  }

  async #connect(): Ready {
    let client: NatsPublishingClient;
    try {
      client = await (this.#client ??= this.#open());
    } catch (error) {
      this.#client = undefined;
      throw unavailable(this.#name, beforeSending(causeOf(error)), "it cannot be connected to", error);
    }
    try {
      requireOpenedClient(client);
      await ping(client);
      await this.#checkStream(client);
    } catch (error) {
      if (isClosed(error)) this.#client = undefined;
      throw this.#unusableStream(beforeSending(causeOf(error)), error);
    }
    return client;
  }

  async #checkStream(client: NatsPublishingClient): Promise<void> {
    const { stream } = this.#settings;
    // Skip the API check: a user who may publish may lack permission to read account info.
    const { streams } = await client.jetstreamManager(false);
    const since = performance.now();
    const info = await declareStream(streams, this.#settings).catch((error) => {
      this.#failover.onFailure(client, error, since);
      if (!isLookupDenied(error)) throw error;
      this.#guard.skip(`read the settings of the stream "${stream}"`, describeClientError(error));
    });
    this.#mayReadStream = info !== undefined;
    if (info) this.#guard.refuse(lossRiskOf(stream, info));
  }

  #unusableStream(cause: FailureCause, error: unknown): Error {
    return unavailable(this.#name, cause, `its stream "${this.#settings.stream}" cannot be used`, error);
  }
}

function isLookupDenied(error: unknown): boolean {
  return hasCause(
    error,
    ({ name, message }) => name === "PermissionViolationError" && String(message).includes(".STREAM.INFO."),
  );
}

/** Returns the message's subject. An invalid topic is a permanent failure. */
function checkedSubject(settings: StreamSettings, { id, topic }: OutgoingMessage): string {
  try {
    return subjectOf(settings, topic);
  } catch (error) {
    throw new PermanentFailure(`Cannot publish event ${id}: ${describeClientError(error)}`);
  }
}

function headersOf<T extends { set(name: string, value: string): unknown }>(
  message: OutgoingMessage,
  make: () => T,
): T {
  const headers = make();
  // Replace line breaks to prevent header injection.
  const set = (name: string, value: string) => headers.set(name, value.replace(/[\r\n]+/g, " "));
  for (const [name, value] of Object.entries(message.headers)) set(name, value);
  set("content-type", message.contentType);
  // Unlike the other bindings of CloudEvents, the one for NATS carries a binary event's media type as an attribute.
  if ("ce-specversion" in message.headers) set("ce-datacontenttype", encodeHeader(message.contentType));
  set("event-version", String(message.version));
  if (message.key !== null) set("key", encodeToken(message.key));
  return headers;
}

function isUnanswered(error: unknown): boolean {
  const cause = causeOf(error);
  // The other ambiguous errors are replies, or the client's refusal of one message.
  return cause === "noReply" || cause === "connectionLost";
}

/** Whether no stream responded, because it was deleted or its subjects changed. */
function hasNoResponders(error: unknown): boolean {
  return hasCause(error, ({ name }) => name === "JetStreamNotEnabled");
}

function failureOf(
  error: unknown,
  message: OutgoingMessage,
  subject: string,
  { stream }: StreamSettings,
  name: string,
): Error {
  const { id, topic } = message;
  const isTooLarge = hasCause(
    error,
    ({ name, code, message }) =>
      code === TOO_LARGE_FOR_STREAM || code === HEADERS_TOO_LARGE ||
      (code === STORE_FAILED && /message too? large/.test(String(message))) ||
      (name === "InvalidArgumentError" && /max_payload/.test(String(message))),
  );
  if (isTooLarge) {
    return tooLarge(message, name, `less, headers included (${describeClientError(error)})`);
  }
  if (hasCause(error, ({ name }) => name === "PermissionViolationError")) {
    return new Error(
      `Cannot publish event ${id} to topic "${topic}": this user of ${name} may not publish to the subject ` +
        `"${subject}"; allow it on the server`,
    );
  }
  if (hasCause(error, ({ code, message }) => code === STORE_FAILED && /per subject/.test(String(message)))) {
    const reason = `the subject "${subject}" is full; raise max_msgs_per_subject ${OR_USE_MAX_AGE}`;
    return new TopicUnavailable(name, topic, reason, error);
  }
  const cause = causeOf(error);
  // The stream's other limits affect every topic, so they count as an outage.
  if (cause === "streamFull") {
    const full = `its stream "${stream}" is full (${describeClientError(error)})`;
    return needsRepair(name, cause, `${full}; raise its limit ${OR_USE_MAX_AGE}`, error);
  }
  if (cause === "duplicateNotStored") {
    const ending = "it is sent again until NATS stores it, which may take the stream's duplicate window";
    return needsRepair(name, cause, `the message was not confirmed (${describeClientError(error)}); ${ending}`, error);
  }
  const found = hasNoResponders(error)
    ? `no stream takes the subject "${subject}" any more`
    : hasCause(error, ({ code }) => code === OTHER_STREAM)
    ? `another stream than "${stream}" takes the subject "${subject}"`
    : `the message was not confirmed (${describeClientError(error)})`;
  return withFailureCause(new BrokerUnavailable(name, found, error), cause);
}
