import { env } from "node:process";
import { pathToFileURL } from "node:url";
import type { OwedVariant } from "./contestants/owed.ts";
import type { Peer } from "./peer.ts";

const owed = async (variant: OwedVariant) => (await import("./contestants/owed.ts")).owed(variant);
const raw = async (notifies: boolean) => (await import("./contestants/raw.ts")).raw({ notifies });
/** `--baseline` sets the variable, so that child processes inherit it. */
const baseline = () => pathToFileURL(`${env.OWED_BENCH_BASELINE}/`);

/** Loads each contestant, by its name. A measured process loads only its own, because its memory is measured. */
export const peers = {
  raw: () => raw(false),
  "raw-notify": () => raw(true),
  graphile: async () => (await import("./contestants/graphile.ts")).graphile,
  pgboss: async () => (await import("./contestants/pgboss.ts")).pgboss,
  "transactional-outbox": async () => (await import("./contestants/transactional_outbox.ts")).transactionalOutbox,
  owed: () => owed({}),
  "owed-pg": () => owed({ driver: "pg" }),
  "owed-pg-shared": () => owed({ driver: "pg", sharesPool: true }),
  "owed-drizzle": () => owed({ driver: "drizzle", sharesPool: true }),
  "owed-postgres3": () => owed({ driver: "postgres3" }),
  "owed-lean": () => owed({ settings: { keepSettled: false } }),
  "owed-batch": () => owed({ batch: 500 }),
  baseline: () => owed({ checkout: baseline() }),
  "baseline-pg": () => owed({ checkout: baseline(), driver: "pg" }),
  "baseline-drizzle": () => owed({ checkout: baseline(), driver: "drizzle", sharesPool: true }),
} satisfies Record<string, () => Promise<Peer>>;

export type Name = keyof typeof peers;

/** Whether a contestant is owed, in any configuration or checkout. */
export function isOwed(name: string): boolean {
  return /^(owed|baseline)/.test(name);
}
