import type { Core } from "../core.ts";
import { type ResolvedSettings, resolveSettings } from "../declaration/settings.ts";
import { VersionSkew } from "../retry/version_skew.ts";
import { DatabaseCheck } from "../storage/connection/database_check.ts";
import { type Backend, backendOf } from "../storage/contract/backend.ts";
import { type Clock, systemClock } from "../util/clock.ts";
import { otherCopyHint } from "../util/copies.ts";
import type { Instant } from "../util/instant.ts";
import { resetWithOutbox, stateOf } from "../util/resettable_state.ts";
import { requireName, show } from "../util/validation.ts";
import { isHandler, type MessageHandler } from "./handler.ts";
import { type ConsumerOptions, type ConsumerPolicy, policyOf } from "./options.ts";

/** A consumer on one database. */
export class BoundConsumer {
  readonly name: string;
  readonly topics: readonly string[];
  readonly storage: Backend;
  /** The outbox that its handlers fire in, unless it was made with a storage. */
  readonly core: Core | undefined;
  /** Whether `createOutbox` lists it, so that the application's relays know it wherever they run. */
  readonly isListed: boolean;
  readonly clock: Clock;
  readonly databaseCheck: DatabaseCheck;
  readonly settings: ResolvedSettings;
  readonly policy: ConsumerPolicy;
  readonly handlers: ReadonlyMap<string, MessageHandler>;
  readonly #options: ConsumerOptions;
  #workers = 0;

  constructor(name: string, options: ConsumerOptions, core: Core | undefined, clock = core?.clock ?? systemClock) {
    this.name = name;
    this.#options = options;
    this.core = core;
    this.isListed = core !== undefined && options.outbox === undefined;
    this.storage = core?.storage ?? backendOf(options.storage!);
    this.clock = clock;
    this.settings = core?.settings ?? resolveSettings(options.settings ?? {});
    this.handlers = handlersOf(name, options.handlers);
    this.policy = policyOf(name, options, this.settings);
    this.topics = Object.freeze([...this.handlers.keys()]);
    this.databaseCheck = new DatabaseCheck(this.storage, "consumer");
    if (core) resetWithOutbox(this, core);
    Object.freeze(this);
  }

  /** The same consumer at a fixed time, for tests. */
  at(now: Instant): BoundConsumer {
    return new BoundConsumer(this.name, this.#options, this.core, { ...this.clock, now: () => now });
  }

  /** Whether `runConsumer` is running it in this process, and so retries its messages. */
  get hasWorker(): boolean {
    return this.#workers > 0;
  }

  /** Leaves its retries to the calling worker, until the result is disposed. */
  addWorker(): Disposable {
    const inOutbox = this.core?.consumers.addWorker(this.name);
    this.#workers++;
    return {
      [Symbol.dispose]: () => {
        this.#workers--;
        inOutbox?.[Symbol.dispose]();
      },
    };
  }

  get versionSkew(): VersionSkew {
    return stateOf(this, createVersionSkew);
  }
}

function createVersionSkew({ clock, settings }: Pick<BoundConsumer, "clock" | "settings">): VersionSkew {
  return new VersionSkew(clock, settings.orphanAfterMs);
}

/** Validates the option `handlers`. */
export function handlersOf(name: string, handlers: ConsumerOptions["handlers"]): ReadonlyMap<string, MessageHandler> {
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
