import { ConsumerList } from "../../../src/declaration/consumer_list.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { DatabaseCheck } from "../../../src/storage/connection/database_check.ts";
import { systemClock } from "../../../src/util/clock.ts";
import { type Core, needsOf } from "../../../src/core.ts";
import { event } from "../../../src/declaration/event.ts";
import { receiver } from "../../../src/declaration/receiver.ts";
import type { ReceiverOptions } from "../../../src/declaration/receiver_options.ts";
import { buildRegistry } from "../../../src/declaration/registry.ts";
import { resolveSettings, type Settings } from "../../../src/declaration/settings.ts";
import { Attempt, type Interruption } from "../../../src/delivery/attempt/attempt.ts";
import { AttemptTimeouts } from "../../../src/delivery/executor/attempt_timeouts.ts";
import { DurableContext } from "../../../src/delivery/executor/context.ts";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import { Observers } from "../../../src/util/observers.ts";
import { Liveness } from "../../../src/util/liveness.ts";
import { WriteOutage } from "../../../src/util/write_outage.ts";
import { WriteProbe } from "../../../src/delivery/attempt/write_probe.ts";
import { RequestWatch } from "../../../src/storage/connection/own_requests.ts";
import { fakeQueries } from "../../support/changed_storage.ts";

/** A core for unit tests, with only the given storage methods. */
export function coreOf(storage: Partial<Backend>, settings: Settings = {}, options: ReceiverOptions = {}): Core {
  const reserve = receiver(event("orders.placed"), "stock.reserve", () => {}, options);
  const source = {
    storage: {
      name: "fake",
      queries: fakeQueries(),
      standby: { wasWaiting: () => false },
      mayHideEvents: () => Promise.resolve(true),
      ...storage,
    } as Backend,
    registry: buildRegistry([reserve], []),
    settings: resolveSettings(settings),
    clock: systemClock,
  };
  return {
    name: undefined,
    ...source,
    consumers: new ConsumerList(),
    fairLanes: new Set(),
    identity: { app: "app", release: "" },
    observers: new Observers(),
    databaseCheck: new DatabaseCheck(source.storage, needsOf(source)),
    liveness: new Liveness(systemClock),
    wake: () => {},
    eager: undefined,
    housekeeping: new Set(),
    traceContext: () => null,
    aroundDelivery: undefined,
    tasks: undefined,
    background: new Set(),
    closing: new AbortController().signal,
  };
}

/** A claimed row. */
export function claimed(id: number, changes: Partial<ClaimedDelivery> = {}): ClaimedDelivery {
  return {
    fence: { id: String(id), claimedBy: "worker#1", claimedAt: 1_000_000n },
    receiverKey: "stock.reserve",
    target: "",
    attempts: 0,
    maxAttempts: 5,
    lapses: 0,
    availableAt: 1_000_000n,
    dueAt: null,
    owedSince: 1_000_000n,
    claimedNow: 1_000_000n,
    event: {
      id: "0190a0c8-0000-7000-8000-000000000000",
      name: "orders.placed",
      version: 1,
      key: null,
      topic: null,
      payload: "{}",
      occurredAt: 1_000_000n,
      actor: null,
      actorLabel: null,
      scope: null,
      correlationId: null,
      causationId: null,
      trace: null,
    },
    ...changes,
  };
}

/** A running attempt, and what interrupted it. */
export function attemptOf(
  core: Core,
  id: number,
  changes: Partial<ClaimedDelivery> = {},
): { attempt: Attempt; interruptions: Interruption[] } {
  const attempt = new Attempt(core, claimed(id, changes));
  const interruptions: Interruption[] = [];
  void attempt.ended.then(() => attempt.interruption && interruptions.push(attempt.interruption));
  return { attempt, interruptions };
}

/** Gives the attempt its context. */
export function contextOf(core: Core, attempt: Attempt): DurableContext {
  const options = {
    within: undefined,
    openingOutage: new WriteOutage(),
    openings: new RequestWatch(core.storage, new WriteOutage(), "open a transaction"),
    writeProbe: new WriteProbe(core.storage),
    timeouts: new AttemptTimeouts(),
    longTransactions: new Set<string>(),
  };
  return attempt.context = new DurableContext(core, attempt, options);
}
