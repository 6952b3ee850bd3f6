import { type Clock, systemClock } from "../util/clock.ts";
import { type Core, coreOf, inside, type Outbox } from "../core.ts";
import { type ResolvedSettings, resolveSettings } from "../declaration/settings.ts";
import { rejectUnknownOptions, requireName, show } from "../util/validation.ts";
import { type Backend, completeStorage } from "../storage/contract/backend.ts";
import type { Storage } from "../storage/contract/storage.ts";
import { isHandler, type MessageHandler } from "./handler.ts";
import { type ConsumerOptions, type ConsumerPolicy, policyOf, rejectUnusedSettings } from "./options.ts";
import { DatabaseCheck } from "../storage/connection/database_check.ts";
import { VersionSkew } from "../retry/version_skew.ts";
import { otherCopyHint } from "../util/copies.ts";
import { resetWithOutbox, stateOf } from "../util/resettable_state.ts";

const OPTIONS = [
  "storage",
  "outbox",
  "settings",
  "handlers",
  "rank",
  "current",
  "retry",
  "onDead",
  "lease",
  "timeout",
  "window",
  "site",
  "decode",
  "exactDecimals",
  "maxStoredBytes",
];

/** A named set of handlers, with one queue per topic shared by all its workers. Created by {@linkcode consumer}. */
export interface Consumer<Client = unknown> {
  /** The name under which the inbox stores its messages. */
  readonly name: string;
  /** The topics that it has handlers for. */
  readonly topics: readonly string[];
  /** The database of its inbox. */
  readonly storage: Storage<Client>;
}

/** A consumer's internal state. */
export class BoundConsumer<Client = unknown> {
  readonly name: string;
  readonly topics: readonly string[];
  readonly storage: Backend<Client>;
  /** The outbox that its handlers fire in, if it was given one. */
  readonly core: Core | undefined;
  readonly clock: Clock;
  readonly databaseCheck: DatabaseCheck;
  readonly settings: ResolvedSettings;
  readonly policy: ConsumerPolicy;
  readonly handlers: ReadonlyMap<string, MessageHandler>;

  constructor(name: string, options: ConsumerOptions<Client>) {
    this.name = name;
    const { storage, outbox } = options;
    this.core = outbox === undefined ? undefined : coreOf(outbox as Outbox, `make consumer "${name}"`);
    this.storage = this.core?.storage as Backend<Client> ?? completeStorage(storage!);
    this.clock = this.core?.clock ?? systemClock;
    this.settings = this.core?.settings ?? resolveSettings(options.settings ?? {});
    this.policy = policyOf(name, options as ConsumerOptions, this.settings);
    this.handlers = handlersOf(name, (options as ConsumerOptions).handlers);
    this.topics = Object.freeze([...this.handlers.keys()]);
    this.databaseCheck = new DatabaseCheck(this.storage, "consumer");
    if (this.core) resetWithOutbox(this, this.core);
    Object.freeze(this);
  }

  get versionSkew(): VersionSkew {
    return stateOf(this, createVersionSkew);
  }
}

function createVersionSkew({ clock, settings }: Pick<BoundConsumer, "clock" | "settings">): VersionSkew {
  return new VersionSkew(clock, settings.orphanAfterMs);
}

/**
 * Declares a consumer of published events. Its inbox lets a service reach the same state despite duplicates, reordering
 * and crashes.
 *
 * Each message id is inserted under a unique constraint in the handler's transaction, so writes through `ctx.client`
 * commit exactly once. A failed message is parked in the inbox and retried from there, without blocking the queue. It
 * becomes dead if it fails permanently or runs out of attempts.
 *
 * @param name identifies the consumer in the inbox, and prefixes its queue names
 * @returns the consumer, for `runConsumer` or `receiveMessage`
 * @throws {TypeError | RangeError} for an unknown option or one out of range, naming it and what is allowed
 *
 * @example Raising invoices
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { consumer, event, handle, receiveMessage } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const OrderPlaced = event<{ order_id: number }>("order.placed");
 * const billing = consumer("billing", {
 *   storage: libsqlStorage(createClient({ url: ":memory:" })),
 *   handlers: {
 *     "order.placed": handle(OrderPlaced, async (order, ctx) => {
 *       // Writes through ctx.client commit together with the inbox record.
 *       ctx.log.info("invoice for {order}", { order: order.order_id });
 *     }),
 *   },
 * });
 *
 * const body = new TextEncoder().encode(
 *   JSON.stringify({ event_id: "01890a5d-ac96-774b-bcce-b302099a8057", version: 1, payload: { order_id: 88 } }),
 * );
 * const message = { topic: "order.placed", id: null, key: null, headers: {}, body };
 * console.log(await receiveMessage(billing, message)); // processed
 * console.log(await receiveMessage(billing, message)); // duplicate
 * ```
 */
export function consumer<Client = unknown>(name: string, options: ConsumerOptions<Client>): Consumer<Client> {
  requireName(name, "make a consumer", "its name");
  rejectUnknownOptions(options, OPTIONS, `make consumer "${name}"`);
  const { storage, outbox, settings } = options;
  if ((storage === undefined) === (outbox === undefined)) {
    throw new TypeError(
      `Cannot make consumer "${name}": pass exactly one of storage and outbox`,
    );
  }
  if (outbox !== undefined && settings !== undefined) {
    throw new TypeError(
      `Cannot make consumer "${name}": it uses the settings of its outbox; pass them to createOutbox()`,
    );
  }
  if (settings !== undefined) rejectUnusedSettings(name, settings);
  if (storage !== undefined && typeof storage?.inbox?.begin !== "function") {
    throw new TypeError(
      `Cannot make consumer "${name}": storage must be what postgresStorage(), mysqlStorage(), libsqlStorage() ` +
        "or sqliteStorage() returned",
    );
  }
  const bound = new BoundConsumer(name, options);
  return Object.freeze({ name, topics: bound.topics, storage: storage ?? outbox!.storage, [inside]: bound });
}

/**
 * Returns a consumer's internal state.
 *
 * @throws {TypeError} if the value is not a consumer
 */
export function boundConsumerOf(consumer: Consumer, what: string): BoundConsumer {
  const bound = (consumer as { [inside]?: unknown } | null | undefined)?.[inside];
  if (bound instanceof BoundConsumer) return bound;
  throw new TypeError(`Cannot ${what}: the first argument must be what consumer() returned${otherCopyHint(consumer)}`);
}

function handlersOf(name: string, handlers: ConsumerOptions["handlers"]): ReadonlyMap<string, MessageHandler> {
  const what = `make consumer "${name}"`;
  // An array's indexes would become the topics.
  if (Array.isArray(handlers) && handlers.length > 0) {
    throw new TypeError(
      `Cannot ${what}: handlers must be keyed by topic, as in { "order.placed": handle(...) }, got an array`,
    );
  }
  if (typeof handlers !== "object" || handlers === null || Object.keys(handlers).length === 0) {
    throw new TypeError(`Cannot ${what}: handlers must name at least one topic, got ${show(handlers)}`);
  }
  const byTopic = new Map<string, MessageHandler>();
  for (const [topic, handler] of Object.entries(handlers)) {
    requireName(topic, what, "a topic");
    if (!isHandler(handler)) {
      throw new TypeError(
        `Cannot ${what}: the handler of topic "${topic}" must be what handle() returned${otherCopyHint(handler)}`,
      );
    }
    byTopic.set(topic, handler);
  }
  return byTopic;
}
