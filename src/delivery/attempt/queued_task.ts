/**
 * Decides how long a delivery waits in a task queue. It is enqueued again when its lease ends, which replaces a lost
 * message but only lengthens a backlog. To tell the two apart:
 *
 * - Workers record the queue's position: when the latest message that they took was enqueued.
 * - Relays extend the leases of the deliveries that the queue has not reached. The others' messages were lost.
 * - A queue that has lost everything looks like one without a worker. So when the position stands still, the oldest
 *   delivery's lease may end. Its new message is a probe, which moves the position past every lost one.
 *
 * An extension keeps the claim, so `claimedAt` remains the time of the enqueue, and workers of 0.9.0 accept the message.
 */
import type { OutboxSetup } from "../../core.ts";
import type { DeliveryRecord } from "../../storage/contract/records.ts";
import type { Backend, Renewal } from "../../storage/contract/backend.ts";
import { type QueuedTask, taskQueries } from "./task_queries.ts";
import type { Instant } from "../../util/instant.ts";
import { errorType, logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { stateOf } from "../../util/resettable_state.ts";
import type { PauseCache } from "../pauses/pause_cache.ts";
import { leaseOf } from "./attempt.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

const log = logger(["delivery"]);

/** Bounds how long a lost message can delay its delivery. */
const MAX_LEASES_IN_QUEUE = 16;
/** How often a process records a queue's position, or looks for leases to extend. */
const TURNS_PER_LEASE = 4;
const PAGE_SIZE = 1000;
/** The kind of declaration that holds the position of a receiver's queue. */
const POSITION = "task queue position";

/** The latest message of a receiver that a worker took. */
interface QueuePosition {
  readonly enqueuedAt: Instant;
  readonly takenAt: Instant;
}

/** Whether a delivery was sent to a task queue, and no worker has taken it. Such a row is due when its lease ends. */
export function isInTaskQueue(
  { availableAt, leasedUntil }: { readonly availableAt: Instant | Date; readonly leasedUntil: Instant | Date | null },
): boolean {
  return availableAt.valueOf() === leasedUntil?.valueOf();
}

/** The length of a lease in a task queue: as long as the delivery has been due, which doubles each time. */
export function queueLeaseMs(
  { owedSince, dueAt }: Pick<DeliveryRecord, "owedSince" | "dueAt">,
  now: Instant,
  leaseMs: number,
): number {
  const dueSince = dueAt !== null && dueAt > owedSince ? dueAt : owedSince;
  return Math.min(Math.max(msBetween(dueSince, now), leaseMs), MAX_LEASES_IN_QUEUE * leaseMs);
}

/** By receiver: the position that this process last recorded, and the monotonic time of that. */
const createRecorded = (): Map<string, { readonly enqueuedAt: Instant; readonly at: number }> => new Map();

/** Records that a worker is taking the receiver's message of this time. Never rejects. */
export async function recordQueuePosition(core: OutboxSetup, receiverKey: string, enqueuedAt: Instant): Promise<void> {
  const { storage, clock, identity, registry } = core;
  const recorded = stateOf(core, createRecorded);
  const last = recorded.get(receiverKey);
  const at = clock.monotonic();
  const intervalMs = leaseOf(core.settings, registry.receivers.get(receiverKey)) / TURNS_PER_LEASE;
  if (last && Math.max(at - last.at, msBetween(last.enqueuedAt, enqueuedAt)) < intervalMs) return;
  recorded.set(receiverKey, { enqueuedAt, at });
  const position = { kind: POSITION, name: receiverKey, definition: JSON.stringify({ enqueuedAt: `${enqueuedAt}` }) };
  await storage.queries(applicationQueries).declare(identity.app, [position], clock.now()).catch((error) =>
    warnOnce(core, POSITION, receiverKey, () =>
      log.warn(
        "could not record the position of receiver {receiver} in its task queue ({error}); until a worker can write " +
          "to the table declarations, lost messages are replaced one at a time",
        { receiver: receiverKey, error: errorType(error) },
      ))
  );
}

async function readQueuePosition(storage: Backend, receiverKey: string): Promise<QueuePosition | undefined> {
  // Workers may differ in their `app`.
  const [latest] = (await storage.queries(applicationQueries).declarations("relay"))
    .filter(({ kind, name }) => kind === POSITION && name === receiverKey)
    .sort((a, b) => Number(b.lastSeen - a.lastSeen));
  return latest && { enqueuedAt: BigInt(JSON.parse(latest.definition).enqueuedAt), takenAt: latest.lastSeen };
}

/** Extends the leases of deliveries that still wait for their turn in a task queue, before a claim can take them. */
export class QueuedTaskLeases {
  readonly #core: OutboxSetup;
  readonly #pauses: PauseCache;
  readonly #now: () => Instant | undefined;
  /** For each task receiver, the monotonic time of its next turn. */
  readonly #nextTurn: Map<string, number>;

  constructor(core: OutboxSetup, receivers: readonly string[], pauses: PauseCache, now: () => Instant | undefined) {
    this.#core = core;
    this.#pauses = pauses;
    this.#now = now;
    const keys = receivers.filter((key) => core.registry.receivers.get(key)?.policy.site === "task");
    this.#nextTurn = new Map(keys.map((key) => [key, -Infinity]));
  }

  /** Call this before each claim. Returns a promise only if it is some receiver's turn. */
  extendForClaim(): Promise<void> | undefined {
    if (this.#nextTurn.size === 0) return undefined;
    const at = this.#core.clock.monotonic();
    const keys = [...this.#nextTurn].filter(([, turn]) => turn <= at).map(([key]) => key);
    return keys.length === 0 ? undefined : this.#takeTurns(keys, at);
  }

  async #takeTurns(keys: readonly string[], at: number): Promise<void> {
    const now = this.#now() ?? await this.#core.storage.queries(taskQueries).clock();
    for (const key of keys) {
      const leaseMs = leaseOf(this.#core.settings, this.#core.registry.receivers.get(key));
      await this.#extend(key, leaseMs, now);
      this.#nextTurn.set(key, at + leaseMs / TURNS_PER_LEASE);
    }
  }

  async #extend(key: string, leaseMs: number, now: Instant): Promise<void> {
    const { storage } = this.#core;
    // Two turns ahead, so that no lease ends between turns.
    const endingBy = now + BigInt(Math.ceil(2 * leaseMs / TURNS_PER_LEASE)) * 1000n;
    let tasks = await storage.queries(taskQueries).queuedTasks(key, { endingBy, limit: PAGE_SIZE });
    if (tasks.length === 0) return;
    const position = await readQueuePosition(storage, key);
    const probeId = await this.#probeId(key, now);
    const renewalOf = (task: QueuedTask): Renewal[] => {
      const forMs = extensionMs(task, task.fence.id === probeId, position, now, leaseMs);
      return forMs > 0 ? [{ fence: task.fence, leaseMs: forMs, parked: true }] : [];
    };
    while (true) {
      await storage.renew(tasks.flatMap(renewalOf), this.#now());
      if (tasks.length < PAGE_SIZE) return;
      tasks = await storage.queries(taskQueries).queuedTasks(key, { endingBy, limit: PAGE_SIZE, after: tasks.at(-1)! });
    }
  }

  /** The oldest queued delivery that can be enqueued again. Every relay chooses the same one. */
  async #probeId(key: string, now: Instant): Promise<string | undefined> {
    const oldest = await this.#core.storage.queries(taskQueries).oldestTaskOfEachTarget(key);
    return oldest.find(({ target }) => this.#pauses.remainingMs(key, now, target) === 0)?.id;
  }
}

/** How much longer a delivery may wait for its message; not positive if it needs a new one. */
function extensionMs(
  task: QueuedTask,
  isProbe: boolean,
  position: QueuePosition | undefined,
  now: Instant,
  leaseMs: number,
): number {
  if (position && task.fence.claimedAt < position.enqueuedAt) return 0;
  if (!isProbe) return queueLeaseMs(task, now, leaseMs);
  // Its lease counts from the queue's last move, so that a queue gets no duplicates while it keeps moving.
  return position ? queueLeaseMs(task, position.takenAt, leaseMs) - msBetween(position.takenAt, now) : 0;
}

function msBetween(from: Instant, to: Instant): number {
  return Number((to - from) / 1000n);
}
