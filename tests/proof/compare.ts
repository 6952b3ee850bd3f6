import assert from "node:assert/strict";
import type { Instant } from "../../src/util/instant.ts";
import type { DeliveryRecord, ReceiverHealthRecord } from "../../src/storage/contract/records.ts";
import type { Backend } from "../../src/storage/contract/backend.ts";
import type { Model, ModelRow } from "./model.ts";
import { GRACE_MS, RECEIVERS } from "./steps.ts";
import { monitorQueries } from "../../src/operations/monitor/queries.ts";

/** A delivery that the model expects and whose id only the storage knows. */
export interface Awaited extends Pick<ModelRow, "eventId" | "receiver" | "maxAttempts" | "dueAt"> {
  readonly at: Instant;
}

/** Compares stored rows with the model's, and copies the ids of new rows into the model. */
export async function compareRows(
  storage: Backend,
  model: Model,
  awaited: readonly Awaited[],
  now: Instant,
): Promise<void> {
  const records = await storage.findDeliveries({}, now);
  for (const { at, ...expected } of awaited) {
    const { eventId, receiver, dueAt } = expected;
    const found = records.filter((record) => record.eventId === eventId && record.receiverKey === receiver);
    assert.equal(found.length, 1, `Event ${eventId} has ${found.length} rows for ${receiver}`);
    const id = BigInt(found[0]!.id);
    model.rows.set(id, {
      ...expected,
      id,
      status: "pending",
      attempts: 0,
      lapses: 0,
      availableAt: dueAt ?? at,
      owedSince: at,
      claimedBy: null,
      claimedAt: null,
      leasedUntil: null,
      completedAt: null,
      lastError: null,
    });
  }
  const shown = (rows: readonly object[]) => rows.map((row) => JSON.stringify(row, plainly));
  const expected = [...model.rows.values()].sort((a, b) => Number(a.id - b.id)).map((row) => seen(row, now));
  const found = records.map((record) => ({
    ...record,
    completedAt: model.rows.get(BigInt(record.id))?.completedAt === "then" && record.completedAt
      ? "then"
      : record.completedAt,
  }));
  assert.deepEqual(shown(found), shown(expected));
}

/** Compares the read-only queries: next due time, unregistered receivers and health. */
export async function compareQueries(storage: Backend, model: Model, now: Instant): Promise<void> {
  assert.equal(await storage.nextDue(RECEIVERS, now), model.nextDue(RECEIVERS, now), "nextDue");
  assert.deepEqual(
    await storage.unlistedReceivers([], GRACE_MS, now),
    model.unlistedReceivers([], GRACE_MS, now),
    "unlisted receivers",
  );
  const { receivers } = await storage.queries(monitorQueries).health(now);
  const byKey = (rows: readonly ReceiverHealthRecord[]) =>
    [...rows].sort((a, b) => a.receiverKey < b.receiverKey ? -1 : 1).map((row) => JSON.stringify(row, plainly));
  assert.deepEqual(byKey(receivers), byKey(RECEIVERS.map((key) => healthOf(model, key, now)).filter(isWorthTelling)));
}

const isWorthTelling = (row: ReceiverHealthRecord) => row.owed + row.scheduled + row.dead + row.orphaned > 0;

function healthOf(model: Model, receiverKey: string, now: Instant): ReceiverHealthRecord {
  const rows = [...model.rows.values()].filter(({ receiver }) => receiver === receiverKey);
  const owedRows = rows.filter(model.isOwed);
  const due = owedRows.filter(({ dueAt }) => dueAt === null || dueAt <= now);
  const since = due.map(({ owedSince, dueAt }) => dueAt !== null && dueAt > owedSince ? dueAt : owedSince);
  return {
    receiverKey,
    owed: due.length,
    scheduled: owedRows.length - due.length,
    claimed: owedRows.filter((row) => !model.isFree(row, now)).length,
    lapsed: owedRows.filter((row) => row.leasedUntil !== null && model.isFree(row, now)).length,
    dead: rows.filter(({ status }) => status === "dead").length,
    orphaned: rows.filter(({ status }) => status === "orphaned").length,
    oldestOwedSince: since.length === 0 ? null : since.reduce((one, other) => one < other ? one : other),
  };
}

/** A model row as the storage should report it at `now`. */
function seen(row: ModelRow, now: Instant): Omit<DeliveryRecord, "completedAt"> & Pick<ModelRow, "completedAt"> {
  const { id, eventId, receiver, status, attempts, maxAttempts, lapses, availableAt, dueAt, owedSince, claimedBy } =
    row;
  return {
    id: `${id}`,
    eventId,
    receiverKey: receiver,
    target: "",
    status: row.leasedUntil !== null && row.leasedUntil > now ? "claimed" : status,
    attempts,
    maxAttempts,
    lapses,
    availableAt,
    dueAt,
    owedSince,
    claimedBy,
    claimedAt: claimedBy === null ? null : row.claimedAt,
    leasedUntil: row.leasedUntil,
    completedAt: row.completedAt,
    lastError: row.lastError,
  };
}

function plainly(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? `${value}` : value;
}
