import assert from "node:assert/strict";
import { createClient } from "@libsql/client";
import {
  createOutbox,
  type CreateOutboxOptions,
  type DeliveryContext,
  event,
  fire,
  type Outbox,
  type Receiver,
  receiver,
} from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { type Logs, recordLogs } from "../../suite/outbox/logs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

export const Ping = event<{ depth: number }>("ping");
export const Pong = event<{ depth: number }>("pong");
export const ping = Ping({ depth: 1 });
export const CYCLE =
  /cycle of receivers after \d+ steps: event "ping" -> receiver "echo" -> and so on\. Fire only when/;
export const onCommit = { mode: "on-commit" } as const;

export function open(receivers: Receiver[], settings: CreateOutboxOptions["settings"] = {}): Outbox {
  const storage = libsqlStorage(createClient({ url: ":memory:" }));
  return createOutbox({ storage, receivers, settings: { warnOutsideTransaction: false, ...settings } });
}

/**
 * Records logs once the in-memory database has migrated itself, which it does on first use. A long chain's test can
 * leave the process stalled for a second, and a migration then warns.
 */
export async function recordLogsOf({ storage }: Outbox): Promise<Logs> {
  await backendOf(storage).pendingMigrations();
  return await recordLogs();
}

/** Checks that an inline receiver's cycle is named and commits nothing. */
export async function assertRollsBack(echo: (ctx: DeliveryContext) => unknown): Promise<void> {
  await using outbox = open([receiver(Ping, "echo", (_, ctx) => echo(ctx), { mode: "inline" })]);
  await assert.rejects(fire(outbox, ping), { name: "RangeError", message: CYCLE });
  assert.deepEqual(await backendOf(outbox.storage).findEvents({}), []);
}
