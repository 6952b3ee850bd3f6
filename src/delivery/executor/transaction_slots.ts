/**
 * Limits how many handlers hold a transaction at once, so that they cannot take every connection of a pool. Here a slot
 * is the right to hold one transaction. There are three levels:
 *
 * - Each connection pool has one `TransactionBudget`.
 * - Each outbox or consumer on that pool is a member of the budget, through its `TransactionSlots`.
 * - Each receiver or topic of a member is an owner. A freed slot goes to the waiting owner that holds the fewest.
 */
import type { Core, OutboxSetup } from "../../core.ts";
import { poolOf } from "../../storage/contract/pool.ts";
import { defaultReservedSlots, Share, SlotPool } from "../admission/slot_pool.ts";
import { TargetShares } from "../admission/target_shares.ts";

/** Frees a slot. Idempotent. */
export type Release = () => void;

/** A receiver, or a consumer's topic. */
interface Owner {
  readonly member: TransactionSlots;
  readonly share: Share;
  readonly targets: TargetShares | undefined;
  readonly waiting: Map<string, Waiters>;
}

/** The handlers of one owner and target that wait for a slot, in order of arrival. */
interface Waiters {
  readonly owner: Owner;
  readonly target: string;
  readonly grants: ((release: Release) => void)[];
}

/** The connections of one pool that handlers may hold. They are divided as a relay's slots are. */
export class TransactionBudget extends SlotPool {
  /** How many slots may be kept for idle owners: the highest setting among the active members. */
  declare reserved: number;
  /** Members that run a worker, hold a slot or wait for one. */
  readonly active: Set<TransactionSlots> = new Set();
  /** Those served least recently come first. */
  readonly queue: Set<Waiters> = new Set();
  /** How many relays and consumers are running. */
  workers = 0;

  constructor(capacity: number) {
    super(capacity, 0, 0);
  }
}

/**
 * An outbox's or consumer's access to the budget of its pool. Handlers wait for a transaction here rather than in the
 * driver, where claims, renewals and settlements would queue behind them.
 */
export class TransactionSlots {
  readonly #budget: TransactionBudget;
  readonly #ownerCount: number;
  readonly #reserved: number;
  readonly #owners = new Map<string, Owner>();
  /** This member's running workers, held slots and waiting handlers. It is active while there are any. */
  #uses = 0;

  /** While the member is active, one slot is kept for each of its `owners` that has none, up to `reserved`. */
  constructor(budget: TransactionBudget, owners: number, reserved: number) {
    this.#budget = budget;
    this.#ownerCount = owners;
    this.#reserved = reserved;
  }

  /** Whether any relay or consumer is running on the pool. */
  get hasWorkers(): boolean {
    return this.#budget.workers > 0;
  }

  /** Keeps the member active while a relay or consumer runs, so that the pool's other users cannot take every slot. */
  addWorker(): Disposable {
    const count = (change: 1 | -1): void => {
      this.#budget.workers += change;
      this.#countUse(change);
    };
    count(1);
    return { [Symbol.dispose]: () => count(-1) };
  }

  /** Takes a slot if the receiver or topic, and its target if it has targets, may have one now. */
  tryAcquire(name: string, target?: string): Release | undefined {
    this.#countUse(1);
    const release = this.#acquire(this.#ownerOf(name, target), target ?? "");
    if (release === undefined) this.#countUse(-1);
    return release;
  }

  /** Waits for a slot after `tryAcquire` has failed. Resolves to undefined if the signal aborts first. */
  wait(name: string, signal: AbortSignal | undefined, target?: string): Promise<Release | undefined> {
    if (signal?.aborted) return Promise.resolve(undefined);
    this.#countUse(1);
    const waiters = this.#waitersOf(this.#ownerOf(name, target), target ?? "");
    const { grants } = waiters;
    return new Promise((resolve) => {
      const grant = (release: Release): void => {
        signal?.removeEventListener("abort", cancel);
        resolve(release);
      };
      const cancel = (): void => {
        grants.splice(grants.indexOf(grant), 1);
        if (grants.length === 0) this.#forget(waiters);
        this.#countUse(-1);
        resolve(undefined);
      };
      signal?.addEventListener("abort", cancel, { once: true });
      grants.push(grant);
    });
  }

  /** Updates `#uses`. When the member becomes active or inactive, adds or removes the reserve for its owners. */
  #countUse(change: 1 | -1): void {
    const budget = this.#budget;
    this.#uses += change;
    if (budget.active.has(this) === this.#uses > 0) return;
    if (this.#uses > 0) budget.active.add(this);
    else budget.active.delete(this);
    budget.addOwners(change * this.#ownerCount);
    budget.reserved = Math.max(0, ...Array.from(budget.active, (member) => member.#reserved));
    this.#grant();
  }

  /** Takes a slot if the owner may have one. Freeing it also ends the use that `tryAcquire` or `wait` counted. */
  #acquire(owner: Owner, target: string): Release | undefined {
    if (this.#rankOf(owner, target) === Infinity) return undefined;
    const { member, share, targets } = owner;
    this.#budget.acquire(share);
    const slot = targets?.acquire(targets.get(target));
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#budget.release(share);
      targets?.release(slot!);
      member.#countUse(-1);
      this.#grant();
    };
  }

  /** Gives free slots to waiting handlers, lowest rank first. */
  #grant(): void {
    while (this.#budget.free > 0) {
      let next: Waiters | undefined;
      let lowest = Infinity;
      for (const waiters of this.#budget.queue) {
        const rank = this.#rankOf(waiters.owner, waiters.target);
        if (rank < lowest) [next, lowest] = [waiters, rank];
      }
      if (next === undefined) return;
      const release = this.#acquire(next.owner, next.target);
      // The target was marked as slow since it was ranked, and may no longer take the slot.
      if (release === undefined) continue;
      next.grants.shift()!(release);
      this.#budget.queue.delete(next);
      if (next.grants.length > 0) this.#budget.queue.add(next);
      else this.#forget(next);
    }
  }

  /** The lowest rank gets the next slot. It grows with the slots already held, and is Infinity if none may be taken. */
  #rankOf({ share, targets }: Owner, name: string): number {
    if (targets === undefined) return this.#budget.availableTo(share) > 0 ? share.running : Infinity;
    const target = targets.peek(name);
    return targets.mayStart(target) ? targets.rankOf(target) : Infinity;
  }

  #ownerOf(name: string, target: string | undefined): Owner {
    let owner = this.#owners.get(name);
    if (owner !== undefined) return owner;
    const share = new Share(Infinity, target !== undefined);
    const targets = share.hasTargets ? new TargetShares(this.#budget, share, () => performance.now()) : undefined;
    this.#owners.set(name, owner = { member: this, share, targets, waiting: new Map() });
    return owner;
  }

  #waitersOf(owner: Owner, target: string): Waiters {
    const waiters = owner.waiting.get(target) ?? { owner, target, grants: [] };
    owner.waiting.set(target, waiters);
    this.#budget.queue.add(waiters);
    return waiters;
  }

  #forget(waiters: Waiters): void {
    waiters.owner.waiting.delete(waiters.target);
    this.#budget.queue.delete(waiters);
  }
}

/** An outbox or a consumer. */
type Member = Pick<Core, "storage" | "settings">;

const budgets = new WeakMap<object, TransactionBudget>();
const members = new WeakMap<Member, TransactionSlots>();

/** The slots of an outbox's relays, eager deliveries and task workers. */
export function transactionSlotsOf(core: OutboxSetup): TransactionSlots {
  return memberSlotsOf(core, () => {
    const policies = [...core.registry.receivers.values()].map(({ policy }) => policy);
    return policies.filter(({ mode, publishes }) => mode === "durable" && publishes === undefined).length;
  });
}

/** The member's access to the budget of its pool. */
export function memberSlotsOf(member: Member, countOwners: () => number): TransactionSlots {
  let slots = members.get(member);
  if (slots === undefined) {
    const budget = budgetOf(member);
    const { size } = budget;
    const reserved = Math.min(member.settings.reservedSlots ?? defaultReservedSlots(size), Math.floor(size / 2));
    members.set(member, slots = new TransactionSlots(budget, countOwners(), reserved));
  }
  return slots;
}

function budgetOf({ storage }: Member): TransactionBudget {
  const pool = poolOf(storage);
  let budget = budgets.get(pool);
  if (budget === undefined) {
    const { singleWriter, maxTransactions = singleWriter ? 1 : Infinity } = storage.capabilities;
    budgets.set(pool, budget = new TransactionBudget(Math.min(maxTransactions, Number.MAX_SAFE_INTEGER)));
  }
  return budget;
}
