import { Buffer } from "node:buffer";
import { attributed, event, fire, type Outbox } from "../../../../mod.ts";
import type { Given } from "../given.ts";

export const Changed = event<{ user: string; step: number }>("user.changed", { key: ({ user }) => `key-${user}` });

/** Fires an event in which every field that can identify a person contains their name. */
export async function change(outbox: Outbox, user: string, step = 1): Promise<string> {
  const by = { actor: `user:${user}`, actorLabel: user, correlationId: `session-${user}`, facts: { user } };
  const dedupeKey = `${user}-${step}`;
  return (await attributed(by, () => outbox.transaction((tx) => fire(tx, Changed({ user, step }), { dedupeKey }))))!;
}

/** The columns that contain the text in any row, as `table.column`. */
export async function tracesOf({ database, dialect }: Given, text: string): Promise<string[]> {
  const found = new Set<string>();
  const ofDialect = { postgres: ["history"], sqlite: [], mysql: ["dedupe_keys", "locks"] }[dialect];
  for (const table of ["events", "deliveries", ...ofDialect, "inbox", "dead_messages", "ranks"]) {
    for (const row of await database.query(`select * from ${database.table(table)}`)) {
      for (const [column, value] of Object.entries(row)) {
        if (textOf(value).includes(text)) found.add(`${table}.${column}`);
      }
    }
  }
  return [...found].sort();
}

function textOf(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  return "byteLength" in value ? Buffer.from(value as Uint8Array).toString() : JSON.stringify(value);
}

/** Holds a handler at a known point. */
export class Checkpoint {
  readonly #reached = Promise.withResolvers<void>();
  readonly #released = Promise.withResolvers<void>();

  /** Called by the handler. */
  async wait(): Promise<void> {
    this.#reached.resolve();
    await this.#released.promise;
  }

  /** Runs `work` while the handler waits, then releases it and awaits the call that runs it. */
  async during<T>(running: Promise<unknown>, work: () => Promise<T>): Promise<T> {
    try {
      await Promise.race([this.#reached.promise, running]);
      return await work();
    } finally {
      this.#released.resolve();
      await running;
    }
  }
}
