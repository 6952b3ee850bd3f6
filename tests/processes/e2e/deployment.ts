import { fireAll, type Outbox } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import {
  type Exit,
  type StartedProcess,
  type StartOptions,
  startProcess,
  startRelayProcess,
} from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { execute, outbox as bind, Poison, Work } from "./app.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import type { DeliveryRecord } from "../../../src/storage/contract/records.ts";

const APP = new URL("./app.ts", import.meta.url).pathname;

export type Kind = "Postgres" | "libSQL";
export const kinds: readonly Kind[] = ["Postgres", "libSQL"];

/** A private, migrated database with the test application's outbox. */
export interface Deployment extends AsyncDisposable {
  readonly url: string;
  /** The same database, for sessions that are not named as a relay's. */
  readonly ownUrl: string;
  readonly outbox: Outbox;
  /** Starts a relay process for the test application, and resolves once it is ready. */
  relay(options?: Pick<StartOptions, "runtime" | "args" | "env">): Promise<StartedProcess>;
  /** Starts `owed --once --json` for the test application. */
  deliverOnce(): StartedProcess;
  /** Fires work for `reserve` and `mail`. */
  work(count: number): Promise<void>;
  poison(): Promise<void>;
  /**
   * Expires every lease, as the time after a crash would. It first waits for the sessions of relays to end, so one that
   * still runs must use `ownUrl`.
   */
  lapse(): Promise<void>;
  query(sql: string): Promise<Record<string, unknown>[]>;
  /** The deliveries of a receiver. */
  rows(receiverKey: string): Promise<DeliveryRecord[]>;
  /** Waits until all deliveries of a receiver have this status. */
  all(receiverKey: string, status: string): Promise<void>;
}

/** Uses the newest Postgres server; the storage tests cover version differences. */
export async function openDeployment(kind: Kind, url?: string): Promise<Deployment> {
  const stack = new AsyncDisposableStack();
  const database = url ?? stack.use(kind === "Postgres" ? await freshDatabase() : temporaryFile()).url;
  // A distinct application name lets a test terminate only the relay's connections.
  const own = kind === "Postgres" ? `${database}?application_name=journey` : database;
  const { storage } = await openStorage(own);
  const outbox = stack.use(bind(storage));
  await storage.migrate();
  const query = (sql: string) => outbox.transaction((tx) => execute(tx.client, sql));
  await query("create table effects (n integer not null, attempt integer not null)");
  const rows = (receiverKey: string) => backendOf(storage).findDeliveries({ receiverKey });
  return {
    url: database,
    ownUrl: own,
    outbox,
    query,
    rows,
    relay: ({ runtime, args = [], env = {} } = {}) =>
      startRelayProcess({
        ...(runtime ? { runtime } : {}),
        args: [APP, ...args],
        env: { DATABASE_URL: database, ...env },
      }),
    deliverOnce: () =>
      startProcess(new URL("../../../relay.ts", import.meta.url), {
        args: [APP, "--once", "--json"],
        env: { DATABASE_URL: database },
      }),
    work: (count) =>
      outbox.transaction((tx) => fireAll(tx, Array.from({ length: count }, (_, n) => Work({ n })))).then(() => {}),
    poison: () => outbox.transaction((tx) => fireAll(tx, [Poison({ n: 0 })])).then(() => {}),
    lapse: async () => {
      if (kind === "Postgres") {
        // The server still runs a claim that a relay sent just before it died, and its lease would be missed.
        const sessions = "select from pg_stat_activity where datname = current_database() " +
          "and application_name = 'owed relay'";
        await waitFor(async () => (await query(sessions)).length === 0, { what: "the dead relay's sessions to end" });
      }
      const [table, past] = kind === "Postgres"
        ? ["owed.deliveries", "now() - interval '1 hour'"]
        : ["owed_deliveries", 1];
      await query(`update ${table} set leased_until = ${past} where leased_until is not null`);
    },
    all: async (receiverKey, status) => {
      let seen: string[] = [];
      const done = async () => {
        seen = (await rows(receiverKey)).map((row) => row.status);
        return seen.every((one) => one === status);
      };
      try {
        await waitFor(done, { what: `${receiverKey} to be ${status}`, everyMs: 50 });
      } catch (error) {
        const counts = [...new Set(seen)].map((one) => `${seen.filter((other) => other === one).length} ${one}`);
        throw new Error(`Deliveries of ${receiverKey}: ${counts.join(", ")}`, { cause: error });
      }
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** The attempts that the relays printed, each as `receiver delivery attempt`. */
export function runs(...relays: readonly StartedProcess[]): string[] {
  // With --json, what a receiver prints goes to stderr.
  return relays.flatMap(({ stdout, stderr }) => [...stdout, ...stderr])
    .filter((line) => line.startsWith("ran ")).map((line) => line.slice(4));
}

/** A relay's metrics, once they count this many successes. It counts each only after the database shows it. */
export function metricsAfter(url: string, receiverKey: string, successes: number): Promise<string> {
  const counter = new RegExp(`owed_deliveries_total\\{receiver="${receiverKey}",outcome="succeeded"\\} (\\d+)`);
  return waitFor(async () => {
    const text = await (await fetch(`${url}/metrics`)).text();
    return Number(counter.exec(text)?.[1]) >= successes ? text : undefined;
  }, { what: `the metrics to count ${successes} successes of ${receiverKey}` });
}

/** Waits for a relay to exit. On timeout, throws with its stderr. */
export async function exitOf(relay: StartedProcess): Promise<Exit> {
  let exit: Exit | undefined;
  relay.exited.then((ended) => exit = ended);
  try {
    return await waitFor(() => exit, { what: "the relay to end" });
  } catch (error) {
    throw new Error(`The relay did not end; it wrote:\n${relay.stderr.slice(-20).join("\n")}`, { cause: error });
  }
}
