import assert from "node:assert/strict";
import {
  checkOutbox,
  type ConsumeOutcome,
  type Consumer,
  consumer,
  createOutbox,
  event,
  fire,
  handle,
  type Outbox,
  PermanentFailure,
  receiveMessage,
  receiver,
  runRelay,
  type Settings,
} from "../../../mod.ts";
import { roleOf } from "../../../src/storage/postgres/roles.ts";
import { bunSql, type Driver, pg, postgresJs } from "../../suite/storage/open_postgres.ts";
import { type FreshSchema, freshSchema } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

type Connect = (url: string) => Driver;
type Role = "owner" | "relay" | "producer";

export const drivers: Readonly<Record<string, Connect>> = {
  "postgres.js 4": postgresJs,
  pg,
  ..."Bun" in globalThis ? { "Bun.sql": bunSql } : {},
};

export const Changed = event<{ state: string }>("order.changed", { key: () => "order-1" });

/** An application with the generated roles, for tests that move, restore or restrict its database. */
export class Shop implements AsyncDisposable {
  private readonly place: FreshSchema;
  private readonly connect: Connect;
  /** The states that were delivered or consumed. The state "bad" fails permanently. */
  readonly seen: string[] = [];
  readonly schema: string;
  readonly #cleanups: (() => Promise<void>)[] = [];

  private constructor(place: FreshSchema, connect: Connect) {
    this.place = place;
    this.connect = connect;
    this.schema = place.schema;
  }

  static async migrated(url: string, connect: Connect = postgresJs): Promise<Shop> {
    const shop = new Shop(await freshSchema(url), connect);
    await using owner = shop.open("owner");
    await owner.storage.migrate();
    await shop.run(backendOf(owner.storage).rolesScript()!);
    for (const role of ["relay", "producer"] as const) {
      await shop.run(`create role {}_${role}_login login in role ${roleOf(shop.schema, role)}`);
    }
    return shop;
  }

  /** Runs SQL as a superuser. `{}` stands for the schema. */
  async run(sql: string): Promise<Record<string, unknown>[]> {
    return [...await this.place.sql.unsafe(sql.replaceAll("{}", this.schema))];
  }

  /** Starts a new process of the application. */
  open(
    role: Role,
    options: { ordered?: boolean; eager?: boolean } = { ordered: true },
    settings: Settings = {},
  ): Outbox {
    const url = new URL(this.place.url);
    if (role !== "owner") url.username = `${this.schema}_${role}_login`;
    const driver = this.connect(url.href);
    const outbox = createOutbox({
      storage: driver.storage(this.schema),
      settings,
      receivers: [receiver(Changed, "sync", ({ state }) => this.#handle(state), options)],
    });
    this.#cleanups.push(() => outbox.close(), driver.end);
    return outbox;
  }

  consumerOn({ storage }: Outbox): Consumer {
    const handlers = { orders: handle(Changed, ({ state }) => this.#handle(state)) };
    return consumer("billing", { storage, handlers });
  }

  /** Runs the SQL that `check` prints for a finding, pasted as one script. */
  async repair(outbox: Outbox, findingId: string): Promise<void> {
    const findings = (await checkOutbox(outbox)).filter(({ id }) => id === findingId);
    await this.run(findings.map(({ hint }) => hint.replace("Run: ", "")).join("\n"));
    assert.deepEqual(await levelsOf(outbox, findingId), []);
  }

  #handle(state: string): void {
    if (state === "bad") throw new PermanentFailure("rejected");
    this.seen.push(state);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const cleanup of this.#cleanups) await cleanup();
    const roles = "{}_relay_login, {}_producer_login, {}_relay, {}_producer";
    await this.run(`reassign owned by ${roles} to current_user; drop owned by ${roles}; drop role ${roles}`);
    await this.place[Symbol.asyncDispose]();
  }
}

/** Fires one event per state and returns their ids. */
export async function change(outbox: Outbox, ...states: string[]): Promise<string[]> {
  const ids: string[] = [];
  for (const state of states) ids.push((await outbox.transaction((tx) => fire(tx, Changed({ state }))))!);
  return ids;
}

export function consume(billing: Consumer, state: string): Promise<ConsumeOutcome> {
  const body = new TextEncoder().encode(
    JSON.stringify({ event_id: crypto.randomUUID(), version: 1, payload: { state } }),
  );
  return receiveMessage(billing, { topic: "orders", id: null, key: null, headers: {}, body });
}

/** Starts a relay and stops it before its first claim. */
export async function startAndStopRelay(outbox: Outbox): Promise<void> {
  const stop = new AbortController();
  await runRelay(outbox, { signal: stop.signal, onReady: () => stop.abort() });
}

export async function levelsOf(outbox: Outbox, findingId: string): Promise<string[]> {
  return (await checkOutbox(outbox)).filter(({ id }) => id === findingId).map(({ level }) => level);
}
