import assert from "node:assert/strict";
import type { Core } from "../../src/core.ts";
import type { Instant } from "../../src/util/instant.ts";
import { CleanupPlan, EXPIRY_STEPS } from "../../src/operations/prune/cleanup_plan.ts";
import { prune } from "../../src/operations/prune/prune.ts";
import { scanAll } from "../../src/operations/prune/prune_cursors.ts";
import type { PrunePolicy } from "../../src/operations/prune/prune_policy.ts";
import { type Backend, backendOf } from "../../src/storage/contract/backend.ts";
import type { ClaimedDelivery } from "../../src/storage/contract/records.ts";
import type { Fence, Settlement } from "../../src/storage/contract/settlement.ts";
import type { StorageTransaction } from "../../src/storage/contract/transaction.ts";
import type { OpenDatabase } from "../suite/storage/harness.ts";
import { aDelivery, after, anEvent } from "../suite/storage/samples.ts";
import { type Awaited, compareQueries, compareRows } from "./compare.ts";
import { Model, type ModelEvent, type ModelRow } from "./model.ts";
import { type End, type FiredStep, GRACE_MS, LEASE_MS, RECEIVERS, RETENTION_MS, type Step } from "./steps.ts";
import { cancelQueries } from "../../src/operations/cancel/queries.ts";
import { replayQueries } from "../../src/operations/replay/queries.ts";
import { requeueQueries } from "../../src/operations/requeue/queries.ts";
import { cancellationQueries } from "../../src/storage/sql/queries/cancellation.ts";

type Of<Name extends Step["do"]> = Extract<Step, { do: Name }>;

const UNDONE = new Error("undone");
const OWN_SECONDS = 60;
const MAX_ATTEMPTS = 5;

/** A worker's claim, which may be stale. */
interface Claim {
  readonly fence: Fence;
  readonly worker: number;
}

/** Situations that the scripts must cover between them. */
export const REACHED = [
  "committed",
  "rolled back",
  "undone in a savepoint",
  "duplicate",
  "claimed",
  "stolen",
  "claimed by name",
  "answered applied",
  "answered lost",
  "answered already",
  "answered gone",
  "worked",
  "undone with its work",
  "crashed in its work",
  "came too late to work",
  "settled within",
  "taken over",
  "too late to take over",
  "renewed",
  "too late to renew",
  "given back",
  "replayed",
  "added by a replay",
  "requeued",
  "cancelled",
  "cancelled while claimed",
  "pruned",
  "ended as an orphan",
] as const;
export type Reached = (typeof REACHED)[number];

/** The situations that random scripts can miss, which `RARE_SITUATIONS_SCRIPT` must cover. */
export const RARE_SITUATIONS: readonly Reached[] = ["given back", "requeued", "ended as an orphan", "answered gone"];

/** Runs a script on a storage and on the model, comparing after each step. The tables must be empty. */
export class Play {
  readonly #database: OpenDatabase;
  readonly #storage: Backend;
  readonly #model = new Model();
  // An hour ahead, so script times are always later than the database clock.
  #now: Instant = BigInt(Date.now() + 3_600_000) * 1000n + 123n;
  #claims: Claim[] = [];
  #awaited: Awaited[] = [];
  readonly #starts = [0, 0, 0];
  readonly #known = new Set<string>(RECEIVERS);
  #notes = 0;
  readonly #reach: (what: Reached, times: number) => void;

  constructor(database: OpenDatabase, onReach: (what: Reached, times: number) => void) {
    this.#database = database;
    this.#storage = database.storage;
    this.#reach = onReach;
  }

  /** How many steps have been begun. */
  begun = 0;

  async run(script: readonly Step[]): Promise<void> {
    for (const step of script) {
      this.begun++;
      await this.#take(step);
      await compareRows(this.#storage, this.#model, this.#awaited, this.#now);
      this.#awaited = [];
    }
    await compareQueries(this.#storage, this.#model, this.#now);
    const events = await this.#storage.findEvents({});
    assert.deepEqual(events.map(({ id }) => id).sort(), [...this.#model.events.keys()].sort(), "events");
    const [row] = await this.#database.query(`select count(*) as notes from ${this.#database.table("notes")}`);
    assert.equal(Number(row!.notes), this.#notes, "what receivers wrote");
  }

  async #take(step: Step): Promise<void> {
    switch (step.do) {
      case "fire":
        return await this.#fire(step);
      case "claim":
        return await this.#claim(step);
      case "claim rows":
        return await this.#claimRows(step);
      case "settle":
        return await this.#settle(step);
      case "work":
        return await this.#work(step);
      case "settle within":
        return await this.#settleWithin(step);
      case "take":
        return await this.#takeOver(step);
      case "renew":
        return await this.#renew(step);
      case "crash":
        this.#starts[step.worker]!++;
        this.#claims = this.#claims.filter(({ worker }) => worker !== step.worker);
        return;
      case "give back unknown":
        return await this.#giveBackUnknown(step);
      case "replay":
        return await this.#replay(step);
      case "requeue":
        return await this.#requeue(step);
      case "cancel":
        return await this.#cancel(step);
      case "prune":
        return await this.#prune(step);
      case "wait":
        this.#now += step.micros;
        return;
      case "list":
        this.#known.add(step.receiver);
        return await this.#announce();
      case "unlist":
        await this.#announce();
        return void this.#known.delete(step.receiver);
      case "end orphans":
        return await this.#endOrphans(step);
    }
  }

  async #fire({ events, commits }: Of<"fire">): Promise<void> {
    const written: ModelEvent[] = [];
    const awaited: Awaited[] = [];
    await this.#storage.transaction(async (tx) => {
      for (const fired of events) {
        if (!fired.undone) await this.#fireOne(tx, fired, written, awaited);
        else {
          await tx.savepoint(async (inner) => {
            await this.#fireOne(inner, fired, [...written], []);
            throw UNDONE;
          }).catch(onlyUndone);
          this.#reach("undone in a savepoint", 1);
        }
      }
      if (!commits) throw UNDONE;
    }).catch(onlyUndone);
    this.#reach(commits ? "committed" : "rolled back", 1);
    if (!commits) return;
    for (const event of written) this.#model.events.set(event.id, event);
    this.#awaited = awaited;
  }

  async #fireOne(
    tx: StorageTransaction,
    { to, dedupe, dueInMs, ends }: FiredStep,
    written: ModelEvent[],
    awaited: Awaited[],
  ): Promise<void> {
    const dedupeKey = dedupe === null ? null : `key ${dedupe}`;
    const event = anEvent({
      dedupeKey,
      retentionSeconds: ends === "own" ? OWN_SECONDS : null,
      deleteWhen: ends === "succeeded" || ends === "settled" ? ends : null,
    });
    const newDeliveries = to.map((receiverKey) =>
      aDelivery(event, { receiverKey, dueInMs, maxAttempts: MAX_ATTEMPTS })
    );
    const { duplicates } = await this.#storage.append(tx, [event], newDeliveries, this.#now);
    const there = dedupeKey === null
      ? undefined
      : [...this.#model.events.values(), ...written].find((other) => other.dedupeKey === dedupeKey);
    assert.deepEqual([...duplicates], there === undefined ? [] : [[event.id, there.id]], "duplicates");
    if (there !== undefined) return this.#reach("duplicate", 1);
    const { id, retentionSeconds, deleteWhen } = event;
    written.push({ id, dedupeKey, retentionSeconds, deleteWhen, recordedAt: this.#now });
    const dueAt = dueInMs === null ? null : after(this.#now, dueInMs);
    for (const receiver of to) awaited.push({ eventId: id, receiver, dueAt, maxAttempts: MAX_ATTEMPTS, at: this.#now });
  }

  async #claim({ worker, of, limit, how }: Of<"claim">): Promise<void> {
    const listed = of.filter((key) => this.#known.has(key));
    const options = how === "ignoring backoff" ? { ignoreBackoff: true } : how === "due" ? {} : { dueForMs: GRACE_MS };
    const expected = this.#model.claimable({ receivers: listed, limit, ...options }, this.#now);
    const request = { worker: this.#name(worker), limit, now: this.#now, ...options };
    this.#got(worker, expected, await this.#storage.claim({ ...request, receivers: leased(listed) }));
  }

  async #claimRows({ worker, rows }: Of<"claim rows">): Promise<void> {
    const ids = this.#rows(rows).map(({ id }) => id);
    const expected = this.#model.claimable({ receivers: RECEIVERS, limit: Infinity, ids }, this.#now);
    const only = { deliveryIds: ids.map(String) };
    const request = { worker: this.#name(worker), receivers: leased(RECEIVERS), only, now: this.#now };
    this.#got(worker, expected, await this.#storage.claimOnly(request));
    this.#reach("claimed by name", expected.length);
  }

  /** Asserts that the claimed rows and their order match the model, then leases them in the model. */
  #got(worker: number, expected: readonly ModelRow[], claimed: readonly ClaimedDelivery[]): void {
    assert.deepEqual(claimed.map(({ fence }) => fence.id), expected.map(({ id }) => `${id}`), "claimed");
    this.#reach("claimed", expected.length);
    this.#reach("stolen", expected.filter(({ leasedUntil }) => leasedUntil !== null).length);
    for (const [i, row] of expected.entries()) {
      this.#model.lease(row, this.#name(worker), LEASE_MS, this.#now);
      const { fence, attempts, lapses, event, owedSince } = claimed[i]!;
      assert.deepEqual(fence, fenceOf(row));
      assert.equal(claimed[i]!.cancelReason, row.cancelReason ?? null, "the request to cancel");
      const seen = { attempts, lapses, owedSince, eventId: event.id };
      assert.deepEqual(seen, {
        attempts: row.attempts,
        lapses: row.lapses,
        owedSince: row.owedSince,
        eventId: row.eventId,
      });
      this.#claims.push({ fence, worker });
    }
  }

  async #settle({ claims, ends }: Of<"settle">): Promise<void> {
    const batch = this.#held(claims).map(({ fence }, i) => ({
      fence,
      settlement: this.#ending(ends[i % ends.length]!),
    }));
    const answers = await this.#storage.settle(batch, this.#now);
    const expected = batch.map(({ fence, settlement }) => this.#model.settle(fence, settlement, this.#now));
    assert.deepEqual(answers, expected, "answers");
    for (const answer of answers) {
      if (answer !== "busy" && answer !== "cancelled") this.#reach(`answered ${answer}`, 1);
    }
  }

  async #work({ claim, ends }: Of<"work">): Promise<void> {
    const [held] = this.#held([claim]);
    if (held === undefined) return;
    const { fence } = held;
    const opened = await this.#storage.acknowledge(fence, { timeoutMs: 30_000 });
    assert.equal(opened !== null, this.#model.held(fence) !== undefined, "the claim is held");
    if (opened === null) return this.#reach("came too late to work", 1);
    this.#reach(ends === "succeeded" ? "worked" : ends === "crash" ? "crashed in its work" : "undone with its work", 1);
    await this.#database.execute(opened.tx.client, `insert into ${this.#database.table("notes")} values ('worked')`);
    if (ends === "crash") return await opened.abandon();
    const settlement = this.#ending(ends);
    assert.equal(await opened.finish(settlement), this.#model.settle(fence, settlement, "then"));
    if (ends === "succeeded") this.#notes++;
  }

  async #settleWithin({ claim, commits }: Of<"settle within">): Promise<void> {
    const [held] = this.#held([claim]);
    if (held === undefined) return;
    const settlement: Settlement = { kind: "succeeded" };
    let answer: string | undefined;
    await this.#storage.transaction(async (tx) => {
      answer = await this.#storage.settleWithin(tx, { fence: held.fence, settlement });
      if (!commits) throw UNDONE;
    }).catch(onlyUndone);
    if (commits) assert.equal(answer, this.#model.settle(held.fence, settlement, "then"));
    else assert.equal(answer === "applied", this.#model.held(held.fence) !== undefined);
    this.#reach("settled within", answer === "applied" ? 1 : 0);
  }

  async #takeOver({ worker, claim }: Of<"take">): Promise<void> {
    const [held] = this.#held([claim]);
    if (held === undefined) return;
    const request = { fence: held.fence, worker: this.#name(worker), leaseMs: LEASE_MS, now: this.#now };
    const taken = await this.#storage.take(request);
    const row = this.#model.held(held.fence);
    assert.equal(taken !== null, row !== undefined, "taken");
    this.#reach(taken === null ? "too late to take over" : "taken over", 1);
    if (taken === null) return;
    this.#model.take(row!, request.worker, LEASE_MS, this.#now);
    assert.deepEqual(taken.fence, fenceOf(row!));
    this.#claims.push({ fence: taken.fence, worker });
  }

  async #renew({ claims, leaseMs, parked }: Of<"renew">): Promise<void> {
    const held = this.#held(claims);
    const renewed = await this.#storage.renew(held.map(({ fence }) => ({ fence, leaseMs, parked })), this.#now);
    const expected = held.filter(({ fence }) => this.#model.renew(fence, leaseMs, parked, this.#now));
    assert.deepEqual([...renewed].sort(), expected.map(({ fence }) => fence.id).sort(), "renewed");
    this.#reach("renewed", expected.length);
    this.#reach("too late to renew", held.length - expected.length);
  }

  async #giveBackUnknown({ worker, known }: Of<"give back unknown">): Promise<void> {
    const held = this.#held(known).map(({ fence }) => fence.id);
    const count = await this.#storage.releaseUnknown(this.#name(worker), held);
    assert.equal(count, this.#model.releaseUnknown(this.#name(worker), held), "given back");
    this.#reach("given back", count);
  }

  async #replay({ event, to }: Of<"replay">): Promise<void> {
    const events = [...this.#model.events.values()];
    if (events.length === 0) return;
    const { id } = events[event % events.length]!;
    const deliveries = to.map((receiverKey) => aDelivery({ id }, { receiverKey, maxAttempts: 3 }));
    await backendOf(this.#storage).queries(cancelQueries).pruneCancellations();
    const answer = await this.#storage.queries(replayQueries).reopen([{ eventId: id, deliveries }], this.#now);
    const rows = [...this.#model.rows.values()].filter(({ eventId }) => eventId === id);
    const ended = rows.filter((row) => to.includes(row.receiver) && !this.#model.isOwed(row));
    const missing = to.filter((key) => !rows.some(({ receiver }) => receiver === key));
    assert.deepEqual(answer, { reopened: ended.length, added: missing.length }, "replayed");
    this.#reach("replayed", ended.length);
    this.#reach("added by a replay", missing.length);
    for (const row of ended) this.#model.afresh(row, this.#now, 3);
    this.#awaited = missing.map((receiver) => ({ eventId: id, receiver, maxAttempts: 3, dueAt: null, at: this.#now }));
  }

  async #requeue({ rows }: Of<"requeue">): Promise<void> {
    const all = [...this.#model.rows.values()];
    // Prefer dead rows, which are rare.
    const isDead = ({ status }: ModelRow) => status === "dead";
    const chosen = pick([...all.filter(isDead), ...all.filter((row) => !isDead(row))], rows);
    const count = await this.#storage.queries(requeueQueries).requeue(chosen.map(({ id }) => `${id}`), this.#now);
    const dead = chosen.filter(isDead);
    assert.equal(count, dead.length, "requeued");
    this.#reach("requeued", count);
    for (const row of dead) this.#model.afresh(row, this.#now);
  }

  async #cancel({ rows }: Of<"cancel">): Promise<void> {
    const ids = this.#rows(rows).map(({ id }) => id);
    const cancelled = await this.#storage.queries(cancellationQueries).cancel(ids.map(String), "no longer", this.#now);
    const expected = this.#model.cancel(ids, "no longer", this.#now);
    assert.deepEqual(cancelled.map(Number).sort(), expected.map(Number).sort(), "cancelled");
    this.#reach("cancelled", cancelled.length);
    this.#reach(
      "cancelled while claimed",
      expected.filter((id) => this.#model.isOwed(this.#model.rows.get(id)!)).length,
    );
  }

  async #prune({ maxRows }: Of<"prune">): Promise<void> {
    const stored = await this.#storage.findDeliveries({});
    const storedEnds = new Map(stored.map(({ id, completedAt }) => [id, completedAt]));
    const policy: PrunePolicy = {
      retentionMs: RETENTION_MS,
      longerMs: [],
      retentionOf: () => ({ app: "proof", retentionMs: RETENTION_MS }),
      blockingReceivers: null,
      expiringReceivers: null,
      awaitedEvents: null,
    };
    const core = { storage: backendOf(this.#storage) } as Core;
    const plan = new CleanupPlan(core, EXPIRY_STEPS, { retentionMs: RETENTION_MS, now: this.#now });
    const pruned = await prune(core, {
      policy,
      plan,
      scan: scanAll,
      batchRows: maxRows,
      limit: Infinity,
      now: this.#now,
    });
    const events = this.#model.prunable(RETENTION_MS, this.#now, storedEnds);
    const before = this.#model.rows.size;
    for (const id of events) this.#model.delete(id);
    assert.deepEqual(pruned, { events: events.length, deliveries: before - this.#model.rows.size }, "pruned");
    this.#reach("pruned", events.length);
  }

  async #announce(): Promise<void> {
    const receivers = [...this.#known];
    await this.#storage.announce({ app: "proof", release: "", receivers, now: this.#now });
    for (const key of receivers) this.#model.listed.set(key, this.#now);
  }

  async #endOrphans({ worker }: Of<"end orphans">): Promise<void> {
    const known = [...this.#known];
    const unlisted = await this.#storage.unlistedReceivers(known, GRACE_MS, this.#now);
    assert.deepEqual(unlisted, this.#model.unlistedReceivers(known, GRACE_MS, this.#now), "unlisted receivers");
    const wanted = { receivers: unlisted, limit: 100, dueForMs: GRACE_MS };
    const expected = this.#model.claimable(wanted, this.#now);
    const request = { ...wanted, worker: this.#name(worker), receivers: leased(unlisted), now: this.#now };
    const claimed = await this.#storage.claim(request);
    this.#got(worker, expected, claimed);
    const settlement = this.#ending("orphaned");
    const answers = await this.#storage.settle(claimed.map(({ fence }) => ({ fence, settlement })), this.#now);
    assert.deepEqual(answers, claimed.map(({ fence }) => this.#model.settle(fence, settlement, this.#now)));
    this.#reach("ended as an orphan", claimed.length);
  }

  #ending(end: End): Settlement {
    switch (end) {
      case "succeeded":
      case "released":
        return { kind: end };
      case "retry":
        return { kind: "retryAt", delayMs: 1_000, error: "Error: no luck" };
      case "retry now":
        return { kind: "retryAt", delayMs: 0, error: "Error: no luck" };
      case "deferred":
        return { kind: "deferredUntil", delayMs: LEASE_MS, error: "RetryAfter: throttled" };
      case "not yet":
        return { kind: "notYetUntil", until: after(this.#now, LEASE_MS) };
      case "dead":
        return { kind: "dead", error: "Error: no luck", counted: true };
      case "cancelled":
        return { kind: "cancelled", error: "NoLongerNeeded: paid", counted: true };
      case "undecodable":
        return { kind: "dead", error: "SyntaxError: no JSON", counted: false };
      case "postponed":
        return { kind: "postponed", delayMs: 1_000 };
      case "orphaned":
        return { kind: "orphaned", error: "receiver is not registered" };
    }
  }

  #name(worker: number): string {
    return `worker-${worker}.${this.#starts[worker]}`;
  }

  /** Selects claims by index: valid ones before stale ones, newest first. */
  #held(numbers: readonly number[]): Claim[] {
    const holds = (claim: Claim) => this.#model.held(claim.fence) !== undefined;
    const latest = this.#claims.toReversed();
    return pick([...latest.filter(holds), ...latest.filter((claim) => !holds(claim))], numbers);
  }

  #rows(numbers: readonly number[]): ModelRow[] {
    return pick([...this.#model.rows.values()], numbers);
  }
}

function pick<T>(all: readonly T[], numbers: readonly number[]): T[] {
  return all.length === 0 ? [] : [...new Set(numbers.map((number) => all[number % all.length]!))];
}

function leased(receivers: readonly string[]): { key: string; leaseMs: number }[] {
  return receivers.map((key) => ({ key, leaseMs: LEASE_MS }));
}

function fenceOf({ id, claimedBy, claimedAt }: ModelRow): Fence {
  return { id: `${id}`, claimedBy: claimedBy!, claimedAt: claimedAt! };
}

function onlyUndone(error: unknown): void {
  if (error !== UNDONE) throw error;
}
