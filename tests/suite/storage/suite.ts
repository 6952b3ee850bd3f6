import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { runsTopic } from "../driver_sensitive.ts";
import { acknowledgeAheadCases, acknowledgeCases, acknowledgeLapsedCases } from "./acknowledge.ts";
import { acknowledgeAllCases } from "./acknowledge_all.ts";
import { announceCases } from "./announce.ts";
import { appendCases } from "./append.ts";
import { cancelCases } from "./cancel.ts";
import { cancelRaceCases } from "./cancel_races.ts";
import { causedByCases } from "./caused_by.ts";
import { latestCases } from "./latest.ts";
import { claimCases } from "./claim.ts";
import { claimOnlyCases } from "./claim_only.ts";
import { claimSizeCases } from "./claim_size.ts";
import { blockedKeyCases } from "./blocked_keys.ts";
import { claimOrderedCases } from "./claim_ordered.ts";
import { claimOrderedRaceCases } from "./claim_ordered_races.ts";
import { handOverCases } from "./hand_over.ts";
import { claimRaceCases } from "./claim_races.ts";
import { consumersSeenCases } from "./consumers_seen.ts";
import { endedCases } from "./ended.ts";
import { failedCases } from "./failed.ts";
import { findCases } from "./find.ts";
import { forgottenCases } from "./forgotten.ts";
import { type Cases, Given } from "./given.ts";
import type { OpenDatabase, StorageHarness } from "./harness.ts";
import { healthCases } from "./health.ts";
import { inboxCases } from "./inbox.ts";
import { inspectCases } from "./inspect.ts";
import { migrateCases } from "./migrate.ts";
import { targetCases } from "./targets.ts";
import { firstDueCases } from "./first_due.ts";
import { nextDueCases } from "./next_due.ts";
import { nextDueInOrderCases } from "./next_due_in_order.ts";
import { pruneCases } from "./prune.ts";
import { pruneRaceCases } from "./prune_races.ts";
import { releaseUnknownCases } from "./release_unknown.ts";
import { renewCases } from "./renew.ts";
import { reopenCases } from "./reopen.ts";
import { reopenRaceCases } from "./reopen_races.ts";
import { requeueCases } from "./requeue.ts";
import { requeueRaceCases } from "./requeue_races.ts";
import { retractCases } from "./retract.ts";
import { settleCases } from "./settle.ts";
import { settleWithinCases } from "./settle_within.ts";
import { stateCases } from "./states.ts";
import { successCases } from "./successes.ts";
import { unlistedReceiverCases } from "./unlisted_receivers.ts";
import { takeCases } from "./take.ts";
import { transactionCases } from "./transactions.ts";
import { valueCases } from "./values.ts";
import { wakeCases } from "./wake.ts";
import { withinHangLimit } from "../../support/wait_for.ts";

/** A group with this suffix shares the cases and skips of the group without it. */
const AHEAD = " ahead of the work";

export const verbs: Readonly<Record<string, Cases>> = {
  append: appendCases,
  "consumers seen": consumersSeenCases,
  retract: retractCases,
  claim: claimCases,
  "claim races": claimRaceCases,
  "claim size": claimSizeCases,
  claimOnly: claimOnlyCases,
  claimOrdered: claimOrderedCases,
  "claimOrdered races": claimOrderedRaceCases,
  handOver: handOverCases,
  "blocked keys": blockedKeyCases,
  take: takeCases,
  settle: settleCases,
  "deleted successes": forgottenCases,
  settleWithin: settleWithinCases,
  acknowledge: acknowledgeCases,
  "acknowledge ahead of the work": acknowledgeAheadCases,
  acknowledgeAll: acknowledgeAllCases,
  renew: renewCases,
  releaseUnknown: releaseUnknownCases,
  targets: targetCases,
  firstDue: firstDueCases,
  nextDue: nextDueCases,
  nextDueInOrder: nextDueInOrderCases,
  unlistedReceivers: unlistedReceiverCases,
  announce: announceCases,
  health: healthCases,
  reopen: reopenCases,
  "reopen races": reopenRaceCases,
  prune: pruneCases,
  "prune races": pruneRaceCases,
  successes: successCases,
  ended: endedCases,
  failed: failedCases,
  requeue: requeueCases,
  "requeue races": requeueRaceCases,
  cancel: cancelCases,
  "cancel races": cancelRaceCases,
  find: findCases,
  causedBy: causedByCases,
  "latest and unknown": latestCases,
  inspect: inspectCases,
  inbox: inboxCases,
  values: valueCases,
  states: stateCases,
  transactions: transactionCases,
  wake: wakeCases,
  migrate: migrateCases,
};

/**
 * Registers the `Storage` conformance cases against one backend. Call it inside a `describe`, or Deno attributes the
 * tests to this file.
 */
export function storageSuite(harness: StorageHarness): void {
  const skips = reasons(harness);
  const shared = new SharedDatabase(harness);
  after(() => shared.close());
  const lapsed = harness.writesSuccessAhead ? { "acknowledge lapsed rows": acknowledgeLapsedCases } : {};
  for (const [verb, cases] of Object.entries({ ...verbs, ...lapsed })) {
    if (!runsTopic(harness, verb.replace(AHEAD, ""))) continue;
    describe(verb, () => {
      for (const [title, run] of Object.entries(cases)) {
        const reason = skips.get(`${verb}: ${title}`) ?? skips.get(`${verb.replace(AHEAD, "")}: ${title}`);
        it(title, reason === undefined ? {} : { skip: reason }, () => shared.use(run));
      }
    });
  }
}

/** Skip reasons by case name. Unknown names throw, which keeps the list current. */
function reasons({ name, skip = [] }: StorageHarness): Map<string, string> {
  const known = new Set(
    Object.entries(verbs).flatMap(([verb, cases]) => Object.keys(cases).map((t) => `${verb}: ${t}`)),
  );
  const skips = new Map(skip.flatMap(({ reason, tests }) => tests.map((test) => [test, reason])));
  assert.deepEqual([...skips.keys()].filter((test) => !known.has(test)), [], `${name} skips what is no case`);
  return skips;
}

/** One migrated database for all cases, cleared before each and replaced after a failure or damage to a pool. */
class SharedDatabase {
  readonly #harness: StorageHarness;
  #database: Promise<OpenDatabase> | undefined;

  constructor(harness: StorageHarness) {
    this.#harness = harness;
  }

  async use(run: (given: Given) => Promise<void>): Promise<void> {
    if ((await this.#database)?.mayBeDamaged?.()) await withinHangLimit(this.close());
    const database = await (this.#database ??= this.#open());
    try {
      await withinHangLimit(database.clear()); // hangs if the previous case left a transaction open
      await withinHangLimit(run(new Given(database, () => this.#harness.open())));
    } catch (error) {
      // Report the case's error even if something it left open prevents closing.
      await withinHangLimit(this.close()).catch(() => {});
      throw error;
    }
  }

  async close(): Promise<void> {
    const database = this.#database;
    this.#database = undefined;
    await (await database)?.[Symbol.asyncDispose]();
  }

  async #open(): Promise<OpenDatabase> {
    const database = await this.#harness.open();
    await database.storage.migrate();
    await database.query(`create table ${database.table("notes")} (note text)`);
    return database;
  }
}
