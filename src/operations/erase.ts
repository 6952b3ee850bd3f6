import { type Core, coreOf, type Outbox } from "../core.ts";
import { rejectSelfDeadlock } from "../firing/ambient.ts";
import type { MessageReference, StorageErasure } from "../storage/erasure.ts";
import type { Progress } from "../util/progress.ts";
import { rejectUnknownOptions, requireCallable, requireFlag } from "../util/validation.ts";
import { batchesOf, requireEventIds } from "./filters.ts";
import { type PreviewScope, scopeOf } from "./preview.ts";

/** Options of {@linkcode erase}. Give exactly one of `eventIds`, `key` and `actor`. */
export interface EraseOptions {
  /** These events, and the stored messages that have their ids. An empty list selects none. */
  readonly eventIds?: readonly string[] | undefined;
  /** All events with exactly this key, and the stored messages and ranks that have it. */
  readonly key?: string | undefined;
  /** All events with exactly this actor, such as `user:42`, and the stored messages that have their ids. */
  readonly actor?: string | undefined;
  /** Only counts. */
  readonly dryRun?: boolean | undefined;
  /** Aborts between batches; the call rejects with the signal's reason. Reported batches stay erased. */
  readonly signal?: AbortSignal | undefined;
  /** Called after each batch with the numbers of events processed and selected. */
  readonly onProgress?: ((progress: Progress) => void) | undefined;
}

/** What {@linkcode erase} did. Rows that an earlier call finished are not counted again. */
export interface Erased {
  /** Events erased. */
  readonly events: number;
  /** Their deliveries, in any status. */
  readonly deliveries: number;
  /** Deliveries that were owed, dead or orphaned, and are now cancelled. */
  readonly cancelled: number;
  /** Deliveries, messages and ranks that are in use and not erased yet. Erase again until this is 0. */
  readonly running: number;
  /** Stored messages and ranks, counted once for each consumer. */
  readonly messages: number;
  /** Events that the selected ones caused, and that are not erased. Their payloads may hold the same data. */
  readonly causedEventIds: string[];
  /** The places where copies may remain, as phrases to show to an operator. */
  readonly unreachable: string[];
}

const OPERATION = "erase";
const SELECTORS = ["eventIds", "key", "actor"] as const;

/**
 * Erases one person's data. Removes the events' payloads, keys and attribution, their deliveries' errors, attempt
 * history and targets, and the messages that consumers have stored in this database. Cancels the deliveries that did
 * not succeed, which unblocks their ordered keys. An erased event cannot be replayed, and is pruned after the default
 * retention. This cannot be undone, and is safe to repeat.
 *
 * A claimed delivery finishes its attempt and is never retried. It counts as `running` until a relay's maintenance,
 * `pruneEvents` or another call erases it. Scans the events table, unless `eventIds` is given.
 *
 * @returns the counts, and what could not be reached
 * @throws {TypeError} unless exactly one valid selector is given, or for an unknown option
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails; call it again to finish
 *
 * @example A user closes their account
 * ```ts
 * import { erase, type Outbox } from "@owed/outbox";
 *
 * export async function forgetUser(outbox: Outbox, userId: number): Promise<boolean> {
 *   const about = await erase(outbox, { key: `user-${userId}` });
 *   const by = await erase(outbox, { actor: `user:${userId}` });
 *   return about.running + by.running === 0;
 * }
 * ```
 */
export async function erase(outbox: Outbox, options: EraseOptions): Promise<Erased> {
  const core = coreOf(outbox, OPERATION);
  validate(options);
  const { erasure } = core.storage.operations;
  if (erasure === undefined) {
    throw new TypeError(
      `Cannot ${OPERATION}: the storage lacks operations.erasure; forward it from the wrapped storage`,
    );
  }
  const { eventIds, key, actor, dryRun = false, signal, onProgress } = options;
  signal?.throwIfAborted();
  rejectSelfDeadlock(core, OPERATION);
  const run = new ErasureRun(core, erasure, dryRun, scopeOf(options));
  const found = eventIds ?? await erasure.findEvents(key === undefined ? "actor" : "key", key ?? actor!);
  const selected = new Set(run.previewed(found, (id) => id).sort());
  const effects: string[][] = [];
  let done = 0;
  for (const batch of batchesOf([...selected])) {
    signal?.throwIfAborted();
    await run.eraseEvents(batch);
    effects.push(await erasure.effects(batch));
    onProgress?.({ done: done += batch.length, total: selected.size });
  }
  if (key !== undefined) await run.eraseKey(key, selected, signal);
  const causedEventIds = effects.flat().filter((id) => !selected.has(id)).sort();
  return { ...run.totals, causedEventIds, unreachable: unreachable(key !== undefined, causedEventIds.length) };
}

// Messages never quote a value, which may be personal.
function validate(options: EraseOptions): void {
  rejectUnknownOptions(options, [...SELECTORS, "dryRun", "signal", "onProgress"], OPERATION);
  if (SELECTORS.filter((name) => options[name] !== undefined).length !== 1) {
    throw new TypeError(`Cannot ${OPERATION}: give exactly one of eventIds, key and actor`);
  }
  requireEventIds(options.eventIds, OPERATION);
  for (const name of ["key", "actor"] as const) {
    const value: unknown = options[name];
    if (value === undefined) continue;
    if (typeof value !== "string" || value === "" || value.includes("\0") || !value.isWellFormed()) {
      throw new TypeError(`Cannot ${OPERATION}: ${name} must be a non-empty string, without NUL or a lone surrogate`);
    }
    // A longer value is stored in a shortened form, which it would not match.
    if (value.length > 255) {
      throw new TypeError(`Cannot ${OPERATION}: ${name} must have at most 255 characters; give it as it is stored`);
    }
  }
  requireFlag(options.dryRun, OPERATION, "dryRun");
  requireCallable(options.onProgress, OPERATION, "onProgress");
}

function unreachable(isByKey: boolean, effects: number): string[] {
  return [
    ...effects === 0 ? [] : [`${effects} other ${effects === 1 ? "event" : "events"} that these events caused`],
    ...isByKey ? [] : ["consumers' ranks and messages from other producers, which are found only by key"],
    "messages that brokers still hold or consumers are receiving, and other databases' inboxes",
    "whatever receivers, consumers and task queues have stored or sent",
    "logs, traces and error trackers",
    "backups, replicas' archives, the write-ahead log, and free pages until the database reuses them",
  ];
}

/** Erases batches of rows, or counts them in a dry run. */
export class ErasureRun {
  readonly totals = { events: 0, deliveries: 0, cancelled: 0, running: 0, messages: 0 };
  readonly #core: Core;
  readonly #erasure: StorageErasure;
  readonly #dryRun: boolean;
  readonly #scope: PreviewScope;

  constructor(core: Core, erasure: StorageErasure, dryRun = false, scope: PreviewScope = {}) {
    this.#core = core;
    this.#erasure = erasure;
    this.#dryRun = dryRun;
    this.#scope = scope;
  }

  /** Records the rows in a preview, or keeps those that it included. */
  previewed<T>(rows: readonly T[], nameOf: (row: T) => string): T[] {
    const { record, confirmed } = this.#scope;
    for (const row of rows) record?.(nameOf(row));
    return rows.filter((row) => confirmed?.includes(nameOf(row)) ?? true);
  }

  /** Erases the events, their deliveries and their messages. */
  async eraseEvents(ids: readonly string[]): Promise<void> {
    const [erasure, { clock }, totals] = [this.#erasure, this.#core, this.totals];
    const before = await erasure.count(ids, clock.now());
    totals.events += before.events;
    totals.deliveries += before.deliveries;
    if (this.#dryRun) {
      totals.cancelled += before.cancellable;
      totals.running += before.running;
      return void await this.eraseMessagesOf(ids);
    }
    const cancelled = await erasure.eraseEvents(ids, clock.now());
    totals.cancelled += cancelled;
    if (cancelled > 0) this.#core.wake();
    const locked = await this.eraseMessagesOf(ids);
    // Counted first: a row that is erased by now stays so, and its event is then finished below.
    totals.running += (await erasure.count(ids, clock.now())).remaining;
    await erasure.finishEvents(ids.filter((id) => !locked.has(id)));
  }

  /** Erases the messages that have these ids. Returns the ids of those that are locked. */
  async eraseMessagesOf(ids: readonly string[]): Promise<Set<string>> {
    return await this.#eraseMessages(await this.#erasure.findMessages({ ids }));
  }

  /** Erases the key's ranks, and its messages other than those of the events already processed. */
  async eraseKey(key: string, eventIds: ReadonlySet<string>, signal: AbortSignal | undefined): Promise<void> {
    const erasure = this.#erasure;
    const others = (await erasure.findMessages({ key })).filter(([, id]) => !eventIds.has(id));
    for (const batch of batchesOf(this.previewed(others, nameOfMessage))) {
      signal?.throwIfAborted();
      await this.#eraseMessages(batch);
    }
    const consumers = this.previewed(await erasure.findRanks(key), (consumer) => `rank ${consumer}`);
    this.totals.messages += consumers.length;
    if (this.#dryRun || consumers.length === 0) return;
    await erasure.eraseRanks(key, consumers);
    this.totals.running += (await erasure.findRanks(key)).filter((consumer) => consumers.includes(consumer)).length;
  }

  async #eraseMessages(messages: readonly MessageReference[]): Promise<Set<string>> {
    this.totals.messages += messages.length;
    if (this.#dryRun || messages.length === 0) return new Set();
    await this.#erasure.eraseMessages(messages, this.#core.clock.now());
    const names = new Set(messages.map(nameOfMessage));
    const remaining = await this.#erasure.findMessages({ ids: messages.map(([, id]) => id) });
    const locked = remaining.filter((message) => names.has(nameOfMessage(message)));
    this.totals.running += locked.length;
    return new Set(locked.map(([, id]) => id));
  }
}

function nameOfMessage(message: MessageReference): string {
  return JSON.stringify(message);
}
