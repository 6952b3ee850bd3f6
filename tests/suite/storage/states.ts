import assert from "node:assert/strict";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import type { DeliveryRecord, NewEvent } from "../../../src/storage/contract/records.ts";
import type { Fence, Settlement } from "../../../src/storage/contract/settlement.ts";
import { type Move, MOVES, OWED, SETTLED, type Status } from "../../../src/storage/contract/states.ts";
import type { Cases, Given } from "./given.ts";
import { aDelivery, anEvent, dead, deferredFor, notYet, orphaned, released, retryIn, succeeded } from "./samples.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { orphanQueries } from "../../../src/delivery/orphan_queries.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

type From = Move["from"];

/** A row's event and the fence of its last claim, or a made-up fence. */
interface Subject {
  readonly event: NewEvent;
  readonly fence: Fence;
}

const key = "stock.reserve";

async function claimed(given: Given, afterFailure = false): Promise<Subject> {
  const event = await given.fire({ dedupeKey: "once" });
  if (afterFailure) await given.settled(await given.claimOne(), retryIn(0));
  return { event, fence: (await given.claimOne({ leaseMs: 1_000 })).fence };
}

async function ended(given: Given, settlement: Settlement): Promise<Subject> {
  const subject = await claimed(given);
  await given.settled(subject, settlement);
  return subject;
}

const arrange: Readonly<Record<From, (given: Given, afterFailure: boolean) => Promise<Subject>>> = {
  "(none)": () => {
    const event = anEvent({ dedupeKey: "once" });
    return Promise.resolve({ event, fence: { id: "987654321", claimedBy: "worker-a", claimedAt: 1n } });
  },
  pending: async (given) => {
    const event = await given.fire({ dedupeKey: "once" });
    const { id } = await given.row();
    return { event, fence: { id, claimedBy: "worker-a", claimedAt: given.now } };
  },
  claimed,
  failed: (given) => ended(given, retryIn(0)),
  succeeded: (given) => ended(given, succeeded),
  dead: (given) => ended(given, dead()),
  orphaned: (given) => ended(given, orphaned),
  cancelled: async (given) => {
    const event = await given.fire({ dedupeKey: "once" });
    const { id } = await given.row();
    await given.storage.queries(cancellationQueries).cancel([id], "no longer", given.now);
    return { event, fence: { id, claimedBy: "worker-a", claimedAt: given.now } };
  },
};

type Act = (given: Given, subject: Subject) => Promise<unknown>;

function settling(settlement: Settlement): Act {
  return (given, { fence }) => given.storage.settle([{ fence, settlement }], given.now);
}

const act: Readonly<Record<string, Act>> = {
  fire: (given, { event }) =>
    given.storage.transaction((tx) => {
      const again = anEvent({ ...event, id: anEvent().id });
      return given.storage.append(tx, [again], [aDelivery(again, { receiverKey: key })], given.now);
    }),
  claim: (given) => given.claim({ worker: "worker-b" }),
  "claim (lease lapsed)": (given) => given.claim({ worker: "worker-b", now: given.later(1_000) }),
  success: settling(succeeded),
  "failure, attempts left": settling(retryIn(1_000)),
  "failure, budget spent": settling(dead()),
  "failure for good": settling(dead("PermanentFailure: 410")),
  "deferral": settling(deferredFor(1_000)),
  "deferral after the bound": settling(dead("Given up", false)),
  "not due yet": settling(notYet(2n ** 52n)),
  "no longer needed": settling({ kind: "cancelled", error: "NoLongerNeeded: paid", counted: true }),
  "undecodable payload": settling(dead("SyntaxError: not JSON")),
  "too many lapses": settling(dead("lapsed", false)),
  "receiver unknown": settling(orphaned),
  "hand back": settling(released),
  "hand back (has failed before)": settling(released),
  "take (by a task)": (given, { fence }) =>
    given.storage.take({ fence, worker: "worker-b", leaseMs: 60_000, now: given.now }),
  cancel: (given, { fence }) => given.storage.queries(cancellationQueries).cancel([fence.id], "no longer", given.now),
  "cancel (lease lapsed)": (given, { fence }) =>
    given.storage.queries(cancellationQueries).cancel([fence.id], "no longer", given.later(1_000)),
  "cancel (no success follows)": async (given, subject) => {
    await act.cancel!(given, subject);
    await settling(retryIn(1_000))(given, subject);
  },
  dismiss: (given, { fence }) =>
    backendOf(given.storage).queries(requeueQueries).dismiss([fence.id], "gone", given.now),
  requeue: (given, { fence }) => given.storage.queries(requeueQueries).requeue([fence.id], given.now),
  "receiver listed again": (given, { fence }) =>
    backendOf(given.storage).queries(orphanQueries).reopen([fence.id], given.now),
  "replay": (given, { event }) => {
    const deliveries = [aDelivery(event, { receiverKey: key })];
    return given.storage.queries(replayQueries).reopen([{ eventId: event.id, deliveries }], given.now);
  },
};

/** Impossible pairs: an unclaimed row has no lease to lapse, and no outcome to wait for. */
const senseless = new Set([
  ...["pending", "failed"].map((status) => `${status}, claim (lease lapsed)`),
  ...["pending", "failed", "dead", "orphaned"].flatMap((status) =>
    ["lease lapsed", "no success follows"].map((when) => `${status}, cancel (${when})`)
  ),
]);

const afterFailure = (action: string) => action.includes("has failed before");

function moves(from: From, action: string, to: Status | undefined): (given: Given) => Promise<void> {
  return async (given) => {
    const subject = await arrange[from](given, afterFailure(action));
    // Read the row as of the action, when an expired lease is no longer shown.
    const now = action === "claim (lease lapsed)" && to === undefined ? given.later(1_000) : given.now;
    const before = await given.rows(now);
    assert.deepEqual(before.map((row) => row.status), from === "(none)" ? [] : [from]);
    await act[action]!(given, subject);
    const rows: DeliveryRecord[] = await given.rows(to === "claimed" ? given.later(1_000 * 1.5) : now);
    if (to === undefined) assert.deepEqual(rows, before);
    else assert.deepEqual(rows.map((row) => row.status), [to]);
  };
}

/** Every state with every action. Pairs in `MOVES` change the row, and all others must not. */
function everyPair(): Cases {
  const states: From[] = ["(none)", ...OWED, ...SETTLED];
  return Object.fromEntries(
    states.flatMap((from) =>
      Object.keys(act).filter((action) => !senseless.has(`${from}, ${action}`)).map((action) => {
        const to = MOVES.find((move) => move.from === from && move.action === action)?.to;
        return [`${from}, ${action}: ${to ?? "untouched"}`, moves(from, action, to)];
      })
    ),
  );
}

export const stateCases: Cases = {
  "every state transition is covered": () => {
    assert.deepEqual(MOVES.map(({ action }) => action).filter((action) => !(action in act)), []);
    assert.deepEqual(Object.keys(act).filter((action) => !MOVES.some((move) => move.action === action)), []);
    return Promise.resolve();
  },

  ...everyPair(),
};
