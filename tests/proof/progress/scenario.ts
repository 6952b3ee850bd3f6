/** Scenarios for the progress checker: plain JSON with times in virtual milliseconds. */
import { Random } from "../random.ts";

export const POLL_MS = 500;
export const LEASE_MS = 3_000;
export const RATE_PERIOD_MS = 1_000;
/** A run ends here by default, or once every delivery has started its last attempt. */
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
  /** Fires each event as soon as the previous transaction, with its eager delivery, has returned. */
  readonly backToBack?: boolean;
  /** Fired by a process in which the receiver is not eager. */
  readonly notEager?: boolean;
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
  /** Default: `HORIZON_MS`. */
  readonly endMs?: number;
}

export function eventCount({ receivers }: Scenario): number {
  return receivers.flatMap(({ loads }) => loads).reduce((sum, { count }) => sum + count, 0);
}

/** The values to pick from, and the chances of options. */
const MIXED = {
  slots: [1, 2, 4, 10, 10],
  otherRelays: [0, 0, 0, 0, 1, 1, 2],
  receivers: [1, 2, 2, 3, 3, 5],
  loads: [0, 1, 1, 2, 2, 3],
  counts: [1, 3, 20, 60],
  takesMs: [5, 5, 40, 300, 300, 4_000, 12_000],
  long: 0.1,
  batch: 0.25,
  eager: 0.3,
  targets: 0.4,
  globalConcurrency: 0.25,
};

/** A mix of everything rarely keeps up the pressure that starves work, so most scenarios focus on one kind. */
const PROFILES: readonly (typeof MIXED)[] = [
  MIXED,
  MIXED,
  // Targets, some of them hung, share a receiver's slots in several relays.
  {
    ...MIXED,
    targets: 1,
    globalConcurrency: 0.6,
    otherRelays: [0, 1, 1, 2],
    receivers: [1],
    loads: [2, 3],
    counts: [1, 3, 20],
    takesMs: [5, 300, 12_000],
  },
  // Eager deliveries compete with relays for a limit.
  {
    ...MIXED,
    eager: 1,
    batch: 0,
    globalConcurrency: 0.7,
    receivers: [1],
    loads: [2],
    counts: [3, 50],
    takesMs: [40, 100],
    long: 0,
  },
  // Busy receivers take turns in few slots.
  {
    ...MIXED,
    slots: [1, 1, 2],
    otherRelays: [0],
    receivers: [2, 3],
    loads: [1, 1, 2],
    counts: [3, 40],
    takesMs: [40, 100, 300],
  },
];

/** The same seed gives the same scenario on every backend and runtime. */
export function generate(seed: number): Scenario {
  const random = new Random(seed);
  const maybe = <T>(chance: number, fields: T): T | undefined => random.next() < chance ? fields : undefined;
  const pick = <const T>(...values: T[]): T => random.pick(values);
  const profile = random.pick(PROFILES);
  // Most faults show early. The long runs find slow starvation.
  const isLong = random.next() < profile.long;
  const latestStartMs = isLong ? 6_000 : 1_500;
  const limits = (isBatch: boolean): Limits => ({
    ...maybe(0.25, { concurrency: pick(1, 2, 4) }),
    ...maybe(isBatch ? 0 : profile.globalConcurrency, { globalConcurrency: pick(1, 2, 4, 10) }),
    ...maybe(0.25, { rate: pick(2, 10, 1000) }),
  });
  const load = (hasTargets: boolean, isEager: boolean): Load => ({
    count: random.pick(profile.counts),
    at: random.below(latestStartMs),
    takesMs: random.pick(profile.takesMs),
    ...maybe(isEager ? 0.4 : 0, { backToBack: true }) ?? maybe(0.35, { everyMs: pick(30, 100, 250) }),
    ...maybe(isEager ? 0.4 : 0, { notEager: true }),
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
        at: random.below(latestStartMs),
        forMs: pick(1_000, 3_000),
      },
    }),
  });
  const receiver = (key: string): ReceiverSpec => {
    const batch = maybe(profile.batch, { batch: { max: pick(5, 30), ...maybe(0.6, { lingerMs: pick(200, 2_000) }) } });
    const targets = maybe(profile.targets, { perTarget: { ...maybe(0.5, limits(!!batch)) } });
    const eager = maybe(batch ? 0 : profile.eager, { eager: true });
    return {
      key,
      ...batch,
      ...targets,
      ...limits(!!batch),
      ...maybe(0.25, { ordered: true }),
      ...eager ?? maybe(0.1, { dueMs: 700 }),
      ...maybe(0.2, { lane: "other" }),
      loads: Array.from({ length: random.pick(profile.loads) }, () => load(!!targets, !!eager)),
    };
  };
  const otherRelay = (): RelaySpec => ({ slots: pick(1, 4, 10), ...maybe(0.3, { defaultLaneOnly: true }) });
  return {
    relays: [
      { slots: random.pick(profile.slots) },
      ...Array.from({ length: random.pick(profile.otherRelays) }, otherRelay),
    ],
    receivers: [..."abcde"].slice(0, random.pick(profile.receivers)).map(receiver),
    ...maybe(0.2, { reservedSlots: pick(0, 1) }),
    ...maybe(0.3, { batchSize: pick(1, 10) }),
    ...maybe(0.2, { fair: true }),
    ...maybe(0.5, { firesInRelay: true }),
    ...!isLong && { endMs: 7_000 },
  };
}

const REQUIRED = new Set("relays receivers slots key loads count max forMs pauses of endMs".split(" "));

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
