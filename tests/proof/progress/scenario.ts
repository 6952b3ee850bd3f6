/** Scenarios for the progress checker: plain JSON with times in virtual milliseconds. */
import { Random } from "../random.ts";

export const POLL_MS = 500;
export const LEASE_MS = 3_000;
export const RATE_PERIOD_MS = 1_000;
/** A run ends here, or once every delivery has succeeded. */
export const HORIZON_MS = 25_000;

export interface Limits {
  readonly concurrency?: number;
  readonly globalConcurrency?: number;
  /** Starts per `RATE_PERIOD_MS`. */
  readonly rate?: number;
}

/** A series of events for one receiver, and how their handler behaves. */
export interface Load {
  readonly count: number;
  readonly at?: number;
  /** Default: all are fired in one transaction. */
  readonly everyMs?: number;
  readonly takesMs?: number;
  /** The events take turns among this many targets, which no other load shares. Default 1. */
  readonly targets?: number;
  /** The same for ordering keys. Default: a key for each event. */
  readonly keys?: number;
  /** The first event's first attempt is deferred. */
  readonly defers?: { readonly forMs: number; readonly pauses: boolean | "target" };
  /** The first event crashes this many processes. */
  readonly crashes?: number;
  /** Pauses the load's lane, receiver or first target. */
  readonly pause?: { readonly of: "lane" | "receiver" | "target"; readonly at?: number; readonly forMs: number };
}

export interface ReceiverSpec extends Limits {
  readonly key: string;
  readonly loads: readonly Load[];
  readonly lane?: string;
  readonly ordered?: boolean;
  readonly eager?: boolean;
  readonly dueMs?: number;
  readonly batch?: { readonly max: number; readonly lingerMs?: number };
  /** Makes it a fan-out receiver, with these limits for each target. */
  readonly perTarget?: Limits;
}

export interface RelaySpec {
  readonly slots: number;
  /** Default: it serves all lanes. */
  readonly defaultLaneOnly?: boolean;
}

export interface Scenario {
  readonly relays: readonly RelaySpec[];
  readonly receivers: readonly ReceiverSpec[];
  readonly reservedSlots?: number;
  readonly batchSize?: number;
  readonly fair?: boolean;
  /** Fires in the first relay's process, where eager attempts share its per-process limits. */
  readonly firesInRelay?: boolean;
}

/** The same seed gives the same scenario on every backend and runtime. */
export function generate(seed: number): Scenario {
  const random = new Random(seed);
  const maybe = <T>(chance: number, fields: T): T | undefined => random.next() < chance ? fields : undefined;
  const pick = <const T>(...values: T[]): T => random.pick(values);
  const limits = (isBatch: boolean): Limits => ({
    ...maybe(0.25, { concurrency: pick(1, 2, 4) }),
    ...maybe(isBatch ? 0 : 0.25, { globalConcurrency: pick(1, 2, 4) }),
    ...maybe(0.25, { rate: pick(2, 10, 1000) }),
  });
  const load = (hasTargets: boolean): Load => ({
    count: pick(1, 3, 20, 60),
    at: random.below(6_000),
    takesMs: pick(5, 5, 40, 300, 300, 4_000, 12_000),
    ...maybe(0.35, { everyMs: pick(30, 100, 250) }),
    ...maybe(hasTargets ? 0.4 : 0, { targets: pick(2, 5, 20) }),
    ...maybe(0.5, { keys: pick(1, 3) }),
    ...maybe(0.15, {
      defers: {
        forMs: pick(500, 3_000),
        pauses: pick<boolean | "target">(true, false, hasTargets ? "target" : true),
      },
    }),
    ...maybe(0.08, { crashes: pick(1, 2) }),
    ...maybe(0.12, {
      pause: {
        of: pick("lane", "receiver", hasTargets ? "target" : "receiver"),
        at: random.below(6_000),
        forMs: pick(1_000, 5_000),
      },
    }),
  });
  const receiver = (key: string): ReceiverSpec => {
    const batch = maybe(0.25, { batch: { max: pick(5, 30), ...maybe(0.6, { lingerMs: pick(200, 2_000) }) } });
    const targets = maybe(0.4, { perTarget: { ...maybe(0.6, limits(!!batch)) } });
    return {
      key,
      ...batch,
      ...targets,
      ...limits(!!batch),
      ...maybe(0.25, { ordered: true }),
      ...maybe(batch ? 0 : 0.3, { eager: true }) ?? maybe(0.1, { dueMs: 700 }),
      ...maybe(0.2, { lane: "other" }),
      loads: Array.from({ length: pick(1, 2, targets ? 3 : 0) }, () => load(!!targets)),
    };
  };
  const second = maybe(0.35, [{ slots: pick(1, 4, 10), ...maybe(0.3, { defaultLaneOnly: true }) }]);
  return {
    relays: [{ slots: pick(1, 2, 4, 10, 10) }, ...second ?? []],
    receivers: [..."abcde"].slice(0, pick(1, 2, 2, 3, 3, 5)).map(receiver),
    ...maybe(0.2, { reservedSlots: pick(0, 1) }),
    ...maybe(0.3, { batchSize: pick(1, 10) }),
    ...maybe(0.2, { fair: true }),
    ...maybe(0.5, { firesInRelay: true }),
  };
}

const REQUIRED = new Set(["relays", "receivers", "slots", "key", "loads", "count", "max", "forMs", "pauses", "of"]);

/** Yields copies of a scenario, or part of one, with one element or option removed or one load halved. */
export function* simplifications<T>(value: T): Generator<T> {
  if (Array.isArray(value)) {
    for (const i of value.keys()) yield value.toSpliced(i, 1) as T;
    for (const [i, element] of value.entries()) {
      for (const simpler of simplifications(element)) yield value.with(i, simpler) as T;
    }
  } else if (typeof value === "object" && value !== null) {
    for (const [name, field] of Object.entries(value)) {
      if (!REQUIRED.has(name)) yield Object.fromEntries(Object.entries(value).filter(([key]) => key !== name)) as T;
      if (name === "count" && field > 1) yield { ...value, count: Math.floor(field / 2) };
      for (const simpler of simplifications(field)) yield { ...value, [name]: simpler };
    }
  }
}
