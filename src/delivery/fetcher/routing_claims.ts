import type { OutboxSetup } from "../../core.ts";
import { listedEventNames } from "../../storage/contract/applications.ts";
import type { IntakeDelivery } from "../../storage/contract/intake.ts";
import { ROUTER, ROUTER_BATCH_SIZE, ROUTER_KEY } from "../../storage/contract/routing.ts";
import { routingQueries, type UnroutedDelivery, type UnroutedSearch } from "./routing_queries.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { byId } from "../../storage/sql/claimed.ts";
import { Cooldown } from "../../util/cooldown.ts";
import type { Instant } from "../../util/instant.ts";
import { leaseOf } from "../attempt/attempt.ts";
import type { PauseCache } from "../pauses/pause_cache.ts";
import { END_OF_TIME, SWEEP_WINDOW } from "./target_finder.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

/** How long the stored listings are used before they are read again. */
const LISTINGS_MAX_AGE_MS = 5_000;

/** Options of {@linkcode RoutingClaims}; see `FetcherOptions`. */
export interface RoutingClaimsOptions {
  readonly worker: string;
  readonly ignoreBackoff?: boolean;
  readonly exhaustive?: boolean;
  readonly within?: StorageTransaction | undefined;
  readonly pauses: PauseCache;
  now(): Instant | undefined;
  release(rows: readonly ClaimedDelivery[]): Promise<void>;
}

/** A delivery to claim. */
interface Chosen extends UnroutedDelivery {
  /** The owed delivery just before it that has its key. */
  readonly predecessorId?: string;
}

/**
 * Claims the deliveries to the router, of the events that this application declares. Other events are never claimed, so
 * they stay for the application or release that knows them, and hold up nothing here.
 *
 * A claim takes the first owed deliveries of each key, each with the id of its predecessor. Two relays may split such a
 * run between them, but a delivery is routed only in the transaction that routes its predecessor. That keeps the order
 * without a lock; see `routing_batch.ts`.
 */
export class RoutingClaims {
  readonly #core: OutboxSetup;
  readonly #options: RoutingClaimsOptions;
  /** Spaces out a search that passes many waiting deliveries and finds none to claim. */
  readonly #cooldown: Cooldown;
  #listed = { eventNames: new Set<string>(), readAt: -Infinity };

  constructor(core: OutboxSetup, options: RoutingClaimsOptions) {
    this.#core = core;
    this.#options = options;
    this.#cooldown = new Cooldown(core.clock, { ratio: 10, slowMs: 30, maxMs: core.settings.pollMs });
  }

  /** Claims at most one batch, in the order in which the events were fired. */
  async claim(limit: number): Promise<IntakeDelivery[]> {
    const { storage, registry } = this.#core;
    const { worker, within, exhaustive, ignoreBackoff, now } = this.#options;
    if (!exhaustive && !this.#cooldown.isOver) return [];
    const chosen = await this.#cooldown.run(() => this.#choose(Math.min(limit, ROUTER_BATCH_SIZE)));
    if (chosen.length === 0) return [];
    this.#cooldown.end();
    const request = {
      worker,
      receivers: [{ key: ROUTER_KEY, leaseMs: leaseOf(this.#core.settings, registry.router) }],
      only: { deliveryIds: chosen.map(({ id }) => id) },
      // A claim by id takes a failed delivery only after its backoff.
      now: ignoreBackoff ? timeWhenAllAreDue(chosen, now()) : now(),
    };
    const predecessors = new Map(chosen.map(({ id, predecessorId }) => [id, predecessorId]));
    const claimed = (await storage.claimOnly(request, within)).sort((a, b) => byId(a.fence.id, b.fence.id));
    const kept = new Map<string, IntakeDelivery>();
    for (const row of claimed) {
      const predecessorId = predecessors.get(row.fence.id);
      if (predecessorId === undefined) kept.set(row.fence.id, row);
      else if (kept.has(predecessorId)) kept.set(row.fence.id, Object.assign(row, { predecessorId }));
    }
    // The claim skips locked rows. Delivering those behind such a gap would only release them, again and again.
    await this.#options.release(claimed.filter(({ fence }) => !kept.has(fence.id)));
    return [...kept.values()];
  }

  /** Milliseconds until `claim` may find a delivery; Infinity if none is in sight. */
  async nextDue(): Promise<number> {
    const { storage, registry } = this.#core;
    const { exhaustive, within, now } = this.#options;
    // A relay need not search again: it asks after an empty claim, and new events wake it.
    if (exhaustive && (await this.#choose(1)).length > 0) return 0;
    if (!exhaustive && !this.#cooldown.isOver) return this.#cooldown.leftMs;
    const upcoming = (await storage.targets.recent([ROUTER], 1, now(), within))
      .filter(({ target, waitMs }) => registry.events.has(target) && waitMs! > 0);
    return Math.min(...upcoming.map(({ waitMs }) => waitMs!));
  }

  /** Starts from the oldest claimable deliveries. If all of those wait for their keys, looks past those keys. */
  async #choose(limit: number): Promise<Chosen[]> {
    const { ignoreBackoff = false, within, now } = this.#options;
    const search: UnroutedSearch = { eventNames: await this.#waitingEventNames(), ignoreBackoff, within, now: now() };
    const heldKeys: string[] = [];
    while (true) {
      const claimable = await this.#core.storage.queries(routingQueries).claimable(search, ROUTER_BATCH_SIZE, heldKeys);
      const oldest = inIdOrder(claimable).slice(0, ROUTER_BATCH_SIZE);
      const keys = [...new Set(oldest.flatMap(({ orderKey }) => orderKey ?? []))];
      if (keys.length === 0) return oldest.slice(0, limit);
      const keyless = oldest.filter(({ orderKey }) => orderKey === null);
      const chosen = firstOfEachKey([...keyless, ...await this.#deliveriesOfKeys(search, keys, oldest.at(-1)!.id)]);
      if (chosen.length > 0) return chosen.slice(0, limit);
      heldKeys.push(...keys);
    }
  }

  /** The owed deliveries of these keys up to `lastId`, and the dead ones that block them. */
  async #deliveriesOfKeys(search: UnroutedSearch, keys: string[], lastId: string): Promise<UnroutedDelivery[]> {
    const { storage, registry } = this.#core;
    const blockingNames = [...registry.events.keys()]
      .filter((name) => registry.receiversOf(name).some(({ policy }) => policy.onDead === "block"));
    const readDead = async (): Promise<UnroutedDelivery[]> =>
      blockingNames.length === 0
        ? []
        : await storage.queries(routingQueries).deadOfKeys({ ...search, eventNames: blockingNames }, keys);
    // The dead ones are read twice, because a delivery may be requeued, or die, between two reads.
    const deadBefore = await readDead();
    // The names are read again, because an earlier event of a key may be the first of its name to have arrived since.
    const owed = await storage.queries(routingQueries).ofKeys(
      { ...search, eventNames: await this.#waitingEventNames() },
      keys,
      lastId,
    );
    return [...deadBefore, ...await readDead(), ...owed];
  }

  /** The names of the events that wait, and that this process may route. */
  async #waitingEventNames(): Promise<string[]> {
    const { storage, registry } = this.#core;
    const { pauses, within, now } = this.#options;
    const isWanted = (name: string): boolean =>
      registry.events.has(name) && pauses.remainingMs(ROUTER_KEY, now(), name) === 0;
    const declared: string[] = [];
    for (let after: string | null = ""; after !== null;) {
      const swept = await storage.targets.sweep(ROUTER, after, SWEEP_WINDOW, END_OF_TIME, within);
      declared.push(...swept.targets.map(({ target }) => target).filter(isWanted));
      after = swept.next;
    }
    const hasReceiver = (name: string): boolean => registry.receiversOf(name).length > 0;
    if (declared.every(hasReceiver)) return declared;
    // Routing an event to no receiver ends it, so one that another worker has a receiver for is left to that worker.
    const listed = await this.#listedEventNames();
    return declared.filter((name) => hasReceiver(name) || !listed.has(name));
  }

  /** The events for which any application with a relay or pass lists a receiver. */
  async #listedEventNames(): Promise<ReadonlySet<string>> {
    const { storage, clock } = this.#core;
    // The read needs a connection, and the caller's transaction may hold the only one.
    if (!this.#options.within && clock.monotonic() - this.#listed.readAt >= LISTINGS_MAX_AGE_MS) {
      const readAt = clock.monotonic();
      this.#listed = { eventNames: listedEventNames(await storage.queries(applicationQueries).declarations()), readAt };
    }
    return this.#listed.eventNames;
  }
}

/**
 * Keeps each key's deliveries up to its first that cannot be claimed, and all that have no key. One that has been tried
 * may fail again, so it goes only when it is first, and alone.
 */
function firstOfEachKey(deliveries: readonly UnroutedDelivery[]): Chosen[] {
  const chosen: Chosen[] = [];
  for (const run of Map.groupBy(inIdOrder(deliveries), (one) => one.orderKey ?? one).values()) {
    for (const [index, delivery] of run.entries()) {
      const predecessor = run[index - 1];
      if (!delivery.isClaimable || (predecessor && !(predecessor.isUntried && delivery.isUntried))) break;
      chosen.push(predecessor ? { ...delivery, predecessorId: predecessor.id } : delivery);
    }
  }
  return inIdOrder(chosen);
}

function inIdOrder<Row extends UnroutedDelivery>(rows: readonly Row[]): Row[] {
  return rows.toSorted((a, b) => byId(a.id, b.id));
}

/** Returns `now`, unless one of the deliveries has been tried and may still be backing off. */
function timeWhenAllAreDue(deliveries: readonly UnroutedDelivery[], now: Instant | undefined): Instant | undefined {
  const retries = deliveries.filter(({ isUntried }) => !isUntried);
  if (retries.length === 0) return now;
  const earliest = now ?? BigInt(Date.now()) * 1000n;
  return retries.reduce((latest, { availableAt }) => availableAt > latest ? availableAt : latest, earliest);
}
