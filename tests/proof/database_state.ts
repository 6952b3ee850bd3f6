import { type Outbox, outboxHealth } from "../../mod.ts";
import { coreOf } from "../../src/core.ts";
import type { Instant } from "../../src/util/instant.ts";
import type { DeliveryRecord } from "../../src/storage/contract/records.ts";
import type { Backend } from "../../src/storage/contract/backend.ts";
import type { Row } from "../suite/storage/harness.ts";
import { patientHealthApp } from "../support/health_app.ts";
import type { DirectSql, Owed } from "./ledger.ts";

/** The counts that `status` and the metrics show of each receiver. */
export const COUNTED = ["owed", "scheduled", "claimed", "lapsed", "dead", "orphaned"] as const;
export type Counts = Readonly<Record<(typeof COUNTED)[number], number>>;

/** A delivery row read directly from its table, bypassing `Storage`. */
export interface StoredRow {
  readonly id: string;
  readonly eventId: string;
  readonly receiver: string;
  readonly target: string;
  readonly status: string;
  readonly attempts: number;
}

/** A ledger row: a started attempt or an effect. */
export interface Entry {
  readonly deliveryId: string;
  readonly attempt: number;
}

/** The state that the checker needs, read while no worker is running. */
export interface DatabaseState {
  readonly changes: ReadonlyMap<string, Owed>;
  readonly events: readonly string[];
  readonly rows: readonly StoredRow[];
  readonly records: readonly DeliveryRecord[];
  readonly attempts: readonly Entry[];
  readonly effects: readonly Entry[];
  readonly now: Instant;
  /** What a relay could claim once the longest lease and a poll have passed. */
  readonly claimable: ReadonlySet<string>;
  readonly status: ReadonlyMap<string, Counts>;
  readonly metrics: ReadonlyMap<string, Counts>;
  /** The receivers that have a label of their own in the metrics. */
  readonly listed: ReadonlySet<string>;
}

/** Bounds how long a row may stay unclaimable. */
export interface ClaimWindow {
  /** The longest lease plus one poll interval, after which any due row must be claimable. */
  readonly leaseAndPollMs: number;
}

/** Reads the state. The ledger tables must exist, and there must be no concurrent writes. */
export async function readState(outbox: Outbox, beside: DirectSql, claimWindow: ClaimWindow): Promise<DatabaseState> {
  const { storage, registry } = coreOf(outbox, "read the account");
  const { table, query, textType } = beside;
  const columns = `cast(id as ${textType}) as id, cast(event_id as ${textType}) as event_id, receiver_key, target`;
  const rows = await query(`select ${columns}, status, attempts from ${table("deliveries")}`);
  const past = beside.hasHistory ? await query(`select ${columns}, attempts from ${table("history")}`) : [];
  const all: Row[] = [...rows, ...past.map((row) => ({ ...row, status: "succeeded" }))];
  const entries = async (name: string) =>
    (await query(`select delivery_id, attempt from ${table(`ledger_${name}`)}`)).map((row) => ({
      deliveryId: String(row.delivery_id),
      attempt: Number(row.attempt),
    }));
  const changes = await query(`select event_id, owed from ${table("ledger_changes")}`);
  const now = BigInt(Date.now()) * 1000n;
  const health = await outboxHealth(outbox);
  return {
    changes: new Map(changes.map(({ event_id, owed }) => [String(event_id), String(owed).split(",").filter(Boolean)])),
    events: (await query(`select cast(id as ${textType}) as id from ${table("events")}`)).map(({ id }) => String(id)),
    rows: all.map((row) => ({
      id: String(row.id),
      eventId: String(row.event_id),
      receiver: String(row.receiver_key),
      target: String(row.target),
      status: String(row.status),
      attempts: Number(row.attempts),
    })),
    records: await storage.findDeliveries({}),
    attempts: await entries("attempts"),
    effects: await entries("effects"),
    now,
    claimable: await claimableAt(storage, now + BigInt(claimWindow.leaseAndPollMs) * 1000n),
    status: new Map(health.receivers.map((one) => [one.receiverKey, one])),
    metrics: await shownBy(outbox),
    listed: new Set(registry.durableKeys),
  };
}

const UNDONE = new Error("only looked");

/** Claims everything that is due at `now`, then rolls back. */
async function claimableAt(storage: Backend, now: Instant): Promise<Set<string>> {
  const owed = (await storage.findDeliveries({})).filter(({ completedAt }) => completedAt === null);
  const receivers = [...new Set(owed.map(({ receiverKey }) => receiverKey))].map((key) => ({
    key,
    leaseMs: 3_600_000,
  }));
  const found = new Set<string>();
  await storage.transaction(async (tx) => {
    while (true) {
      const claimed = await storage.claim({ worker: "proof", receivers, limit: 1000, now }, tx);
      if (claimed.length === 0) break;
      for (const { fence } of claimed) found.add(fence.id);
    }
    throw UNDONE;
  }).catch((error) => {
    if (error !== UNDONE) throw error;
  });
  return found;
}

/** The gauges of a scrape. */
async function shownBy(outbox: Outbox): Promise<Map<string, Counts>> {
  const text = await (await patientHealthApp(outbox).request("/metrics")).text();
  const shown = new Map<string, Record<string, number>>();
  for (const [, state, receiver, count] of text.matchAll(/^owed_deliveries_(\w+)\{receiver="([^"]*)"\} (\d+)$/gm)) {
    shown.set(receiver!, { ...shown.get(receiver!), [state!]: Number(count) });
  }
  return shown as Map<string, Counts>;
}
