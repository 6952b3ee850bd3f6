import { createHash } from "node:crypto";
import type { Core } from "../../core.ts";
import type { MessageReference } from "../../storage/sql/backend_queries/erasure.ts";
import { ERASED_REASON, ERASED_TEXT, type ErasureState } from "../../storage/contract/erased.ts";
import type { Progress } from "../../util/progress.ts";
import { BATCH_ROWS, batchesOf, pagesOf } from "../shared/filters.ts";
import type { PreviewScope } from "../shared/preview.ts";
import { cancelQueries } from "../cancel/queries.ts";
import { cancellationQueries } from "../../storage/sql/queries/cancellation.ts";
import { type ErasureQueries, erasureQueries } from "./queries.ts";
import type { Covered } from "./remainders.ts";

/** Bounds memory use. The next run finds any others. */
const MAX_CLAIMED = 100_000;

/** The part of an outbox that an erasure uses. A consumer has no relay to wake. */
export type ErasureHost = Pick<Core, "storage" | "clock"> & Partial<Pick<Core, "wake">>;

interface RunOptions {
  readonly includeCaused?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((progress: Progress) => void) | undefined;
  readonly scope?: PreviewScope;
}

/**
 * One erasure of personal data, by `erase` or by maintenance. It works in batches, and only counts in a dry run.
 *
 * An event is erased in two steps. `eraseRows` clears its payload, deliveries and messages, but keeps its key and actor
 * so that a repeated call still finds it. _Finishing_ the event removes those too.
 *
 * An event's _effects_ are the events that it caused. An event stays unfinished until its effects are erased or about
 * to be reported to the caller, so that an interrupted run cannot lose track of them.
 */
export class ErasureRun {
  readonly totals = { events: 0, deliveries: 0, cancelled: 0, running: 0, messages: 0 };
  readonly #host: ErasureHost;
  readonly #erasure: ErasureQueries;
  readonly #options: RunOptions;
  readonly #selected = new Set<string>();
  /** The messages and ranks that this run has processed, by name. */
  readonly #consumerRows = new Set<string>();
  readonly #effects = new Set<string>();
  /** Batches of events that have effects, and nothing else left to erase. */
  readonly #causes: string[][] = [];

  constructor(host: ErasureHost, options: RunOptions = {}) {
    this.#host = host;
    this.#erasure = host.storage.queries(erasureQueries);
    this.#options = options;
  }

  /** Yields the ids of the erased events in a state, a page at a time. */
  pagesOf(state: ErasureState): AsyncGenerator<string[], void> {
    const read = (after?: string) =>
      this.#erasure.erasedEvents(state, after ?? null, BATCH_ROWS, this.#host.clock.now());
    return pagesOf(read, this.#options.signal);
  }

  /** Returns the ids of all erased events in a state. */
  async eventsIn(state: ErasureState): Promise<string[]> {
    const ids: string[] = [];
    for await (const page of this.pagesOf(state)) ids.push(...page);
    return ids;
  }

  /** Returns the ids of the events that have this key or actor, or its digest. */
  async eventsOf(by: "key" | "actor", value: string): Promise<string[]> {
    // Search for the value before its digest: maintenance may replace one with the other between the two queries.
    const found = await this.#erasure.findEvents(by, value);
    const unlisted = await this.#erasure.erasedEvents("unlisted", null, 1, this.#host.clock.now());
    return unlisted.length === 0 ? found : found.concat(await this.#erasure.findEvents(by, digestOf(value)));
  }

  /** Returns and remembers the effects of these events or messages. */
  async effectsOf(ids: readonly string[]): Promise<string[]> {
    const found: string[][] = [];
    for (const batch of batchesOf(ids)) found.push(await this.#erasure.effects(batch));
    for (const id of found.flat()) this.#effects.add(id);
    return found.flat();
  }

  /** The effects found so far that this run does not erase. */
  remainingEffects(): string[] {
    return [...this.#effects].filter((id) => !this.#selected.has(id)).sort();
  }

  /** The rows that this run has processed so far. */
  get covered(): Covered {
    return {
      hasEvent: (id) => this.#selected.has(id),
      hasMessage: (consumer, messageId) => this.#consumerRows.has(nameOfMessage([consumer, messageId])),
      hasRank: (consumer) => this.#consumerRows.has(nameOfRank(consumer)),
    };
  }

  /** Erases the events and, on request, their effects. Call `finish` afterwards. */
  async eraseEvents(ids: readonly string[]): Promise<void> {
    const { includeCaused, signal, onProgress } = this.#options;
    let done = 0;
    for (let generation = this.#select(ids); generation.length > 0;) {
      const next: string[][] = [];
      for (const batch of batchesOf(generation.sort())) {
        signal?.throwIfAborted();
        const complete = await this.eraseRows(batch);
        // Read the effects after erasing: a completely erased event has no running handler that could fire more.
        const effects = await this.effectsOf(batch);
        if (effects.length > 0) this.#causes.push(complete);
        else if (complete.length > 0) await this.#erasure.finishEvents(complete);
        if (includeCaused) next.push(this.#select(effects));
        onProgress?.({ done: done += batch.length, total: this.#selected.size });
      }
      generation = next.flat();
    }
  }

  /**
   * Finishes the events that have effects, in one write. It must be the last write before the effects are reported.
   *
   * @param receipt replaces their key while any effects remain, so that `eventsOf("key", receipt)` finds them
   */
  async finish(receipt?: string): Promise<void> {
    const ids: string[] = [];
    for (const batch of this.#causes.splice(0)) {
      // An effect that was locked has not been marked as erased, and can be found only through its cause. Its batch of
      // causes therefore stays unfinished.
      const effects = this.#options.includeCaused && batch.length > 0 ? await this.#erasure.effects(batch) : [];
      if (!effects.some((id) => this.#selected.has(id))) ids.push(...batch);
    }
    if (ids.length === 0) return;
    const keepsReceipt = receipt !== undefined && this.remainingEffects().length > 0;
    await this.#erasure.finishEvents(ids.sort(), keepsReceipt ? { key: digestOf(receipt), actor: null } : undefined);
  }

  /**
   * Finishes events during maintenance, where there is no caller to report their effects to. If they have effects,
   * digests replace the key and actor, so that a later `erase` can still find the events and report those effects.
   */
  async finishUnreported(ids: readonly string[]): Promise<void> {
    const events = ids.length === 0 ? [] : await this.#host.storage.findEvents({ ids });
    for (const group of Map.groupBy(events, ({ key, actor }) => JSON.stringify([key, actor])).values()) {
      this.#options.signal?.throwIfAborted();
      const [{ key, actor }, eventIds] = [group[0]!, group.map(({ id }) => id)];
      const hasEffects = (await this.#erasure.effects(eventIds)).length > 0;
      const digests = { key: key && digestOf(key), actor: actor && digestOf(actor) };
      await this.#erasure.finishEvents(eventIds, hasEffects ? digests : undefined);
    }
  }

  /** Erases a batch of events, their deliveries and their messages. Returns the events with no row left to erase. */
  async eraseRows(ids: readonly string[]): Promise<string[]> {
    const [erasure, { clock }, totals] = [this.#erasure, this.#host, this.totals];
    const before = await erasure.count(ids, clock.now());
    totals.events += before.events;
    totals.deliveries += before.deliveries;
    if (this.#options.dryRun) {
      totals.cancelled += before.cancellable;
      totals.running += before.running;
      await this.eraseMessagesOf(ids);
      return [];
    }
    const state = this.#options.includeCaused ? "cascading" : "unfinished";
    const cancelled = await erasure.eraseEvents(ids, clock.now(), state);
    totals.cancelled += cancelled;
    if (cancelled > 0) this.#host.wake?.();
    const locked = await this.eraseMessagesOf(ids);
    const complete = await this.#withoutRunning(ids);
    if (complete.length < ids.length) await this.#cancelClaimed(ids);
    // The reason of a request to cancel may name the person.
    await this.#host.storage.queries(cancelQueries).pruneCancellations();
    return complete.filter((id) => !locked.has(id));
  }

  /** Erases the messages that have these ids. Returns the ids of those that are locked. */
  async eraseMessagesOf(ids: readonly string[]): Promise<Set<string>> {
    return await this.#eraseMessages(await this.#erasure.findMessages({ ids }));
  }

  /** Erases the key's ranks, and its messages other than those of the events already processed. */
  async eraseKey(key: string): Promise<void> {
    const erasure = this.#erasure;
    const others = (await erasure.findMessages({ key })).filter(([, id]) => !this.#selected.has(id));
    for (const batch of batchesOf(this.#previewed(others, nameOfMessage))) {
      this.#options.signal?.throwIfAborted();
      await this.#eraseMessages(batch);
    }
    const consumers = this.#previewed(await erasure.findRanks(key), nameOfRank);
    for (const consumer of consumers) this.#consumerRows.add(nameOfRank(consumer));
    this.totals.messages += consumers.length;
    if (this.#options.dryRun || consumers.length === 0) return;
    await erasure.eraseRanks(key, consumers);
    this.totals.running += (await erasure.findRanks(key)).filter((consumer) => consumers.includes(consumer)).length;
  }

  /** A worker holds the payload of a delivery that it has claimed ahead, and would still pass it to the handler. */
  async #cancelClaimed(eventIds: readonly string[]): Promise<void> {
    const { storage, clock } = this.#host;
    if ((await this.#erasure.count(eventIds, clock.now())).running === 0) return;
    const claimedIds = await storage.queries(cancelQueries).cancellable({ eventIds, limit: MAX_CLAIMED }, clock.now());
    for (const batch of batchesOf(claimedIds)) {
      await storage.queries(cancellationQueries).cancel(batch, ERASED_REASON, clock.now());
    }
  }

  /** Adds events to the selection, and returns those that are new to it. */
  #select(ids: readonly string[]): string[] {
    const added = this.#previewed([...new Set(ids)].filter((id) => !this.#selected.has(id)), (id) => id);
    for (const id of added) this.#selected.add(id);
    return added;
  }

  /** Records the rows in a preview, or keeps those that it included. */
  #previewed<T>(rows: readonly T[], nameOf: (row: T) => string): T[] {
    const { record, confirmed } = this.#options.scope ?? {};
    for (const row of rows) record?.(nameOf(row));
    return rows.filter((row) => confirmed?.includes(nameOf(row)) ?? true);
  }

  /**
   * Returns the events whose deliveries are all erased, and counts the other deliveries as running. The storage gives
   * only a total for a list of events, so the list is halved until each event with a remaining delivery is found.
   */
  async #withoutRunning(ids: readonly string[]): Promise<readonly string[]> {
    const { remaining } = await this.#erasure.count(ids, this.#host.clock.now());
    if (remaining === 0) return ids;
    if (ids.length === 1) {
      this.totals.running += remaining;
      return [];
    }
    const half = ids.length >>> 1;
    return [...await this.#withoutRunning(ids.slice(0, half)), ...await this.#withoutRunning(ids.slice(half))];
  }

  async #eraseMessages(messages: readonly MessageReference[]): Promise<Set<string>> {
    this.totals.messages += messages.length;
    for (const message of messages) this.#consumerRows.add(nameOfMessage(message));
    if (this.#options.dryRun || messages.length === 0) return new Set();
    await this.#erasure.eraseMessages(messages, this.#host.clock.now());
    const names = new Set(messages.map(nameOfMessage));
    const remaining = await this.#erasure.findMessages({ ids: messages.map(([, id]) => id) });
    const locked = remaining.filter((message) => names.has(nameOfMessage(message)));
    this.totals.running += locked.length;
    return new Set(locked.map(([, id]) => id));
  }
}

/** Stored in events, so the format must not change. */
function digestOf(keyOrActor: string): string {
  return `${ERASED_TEXT} ${createHash("sha256").update(`owed erasure ${keyOrActor}`).digest("hex")}`;
}

function nameOfRank(consumer: string): string {
  return `rank ${consumer}`;
}

function nameOfMessage(message: MessageReference): string {
  return JSON.stringify(message);
}
