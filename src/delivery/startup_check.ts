import type { Core } from "../core.ts";
import { isGlobal } from "../declaration/receiver_limits.ts";
import type { DatabaseFault, RelayNeeds, Workload } from "../storage/operations.ts";
import type { Storage } from "../storage/storage.ts";
import { logger } from "../util/log.ts";

const log = logger(["storage"]);

/** An outbox or a consumer. */
type Subject = Core | { readonly storage: Storage; readonly topics: readonly string[] };

/** The checks that are running or have passed. */
const checks = new WeakMap<Subject, Promise<void>>();

/** The relay features that need extra database privileges. */
export function needsOf({ settings, registry }: Core): RelayNeeds {
  const limited = [...registry.receivers.values()].some(({ policy }) => isGlobal(policy.limits));
  return { limited, prunes: settings.prune, ordered: registry.orderedKeys.length > 0 };
}

/**
 * Looks for row-level security and lagging sequences, which give wrong results without an error. Logs the faults that
 * the subject can work with.
 *
 * @throws {Error} with the SQL that repairs them, if it cannot
 */
export async function checkDatabase(subject: Subject): Promise<void> {
  const { operations, name, address } = subject.storage;
  const workload: Workload = "topics" in subject ? "consumer" : needsOf(subject);
  const faults: DatabaseFault[] = [
    ...await operations.rowSecurity?.(workload) ?? [],
    ...await operations.laggingSequences?.(workload) ?? [],
  ].filter(({ level }) => level !== "info");
  if (faults.some(({ level }) => level === "fatal")) {
    throw new Error(
      `Cannot use the ${name} database at ${address}: ${faults.map(({ what }) => what).join("; ")}. ` +
        `Run as the owner of the tables:\n${faults.map(({ repair }) => `${repair};`).join("\n")}`,
    );
  }
  for (const { level, what, repair } of faults) {
    log[level === "error" ? "error" : "warn"]("{what}. Run: {repair}", { what, repair });
  }
}

/** Like {@linkcode checkDatabase}, for functions that are called often. Only a check that failed is repeated. */
export function checkDatabaseOnce(subject: Subject): Promise<void> {
  let check = checks.get(subject);
  if (check === undefined) {
    checks.set(subject, check = checkDatabase(subject));
    check.catch(() => checks.delete(subject));
  }
  return check;
}
