import type { Core } from "../core.ts";
import { DatabaseUnreachable, MigrationsDiffer, MigrationsMissing } from "../errors.ts";
import type { BrokerOutage, Liveness } from "../util/liveness.ts";
import { errorType } from "../util/log.ts";
import type { MissingPrivilege } from "../storage/contract/access.ts";
import type { Migration } from "../storage/contract/storage.ts";
import { type CachedQuery, QueryTimeout } from "./cached_query.ts";

/** A probe's result and JSON response body. */
export interface ProbeResult<Body = { readonly status: string } & Readonly<Record<string, unknown>>> {
  readonly ok: boolean;
  readonly body: Body;
}

/**
 * Checks that no worker in this process has crashed or stays ended, and that every relay loop has a recent heartbeat.
 * Does not query the database, because restarting the process would not fix a database outage.
 *
 * @param livenessTimeoutMs how late a heartbeat may be, and how long the application has to restart a worker that
 * could not use its database or broker
 */
export function checkLiveness({ liveness }: Pick<Core, "liveness">, livenessTimeoutMs: number): ProbeResult {
  const loopProblems = liveness.relays.flatMap(({ loops, isWaitingForLock }) =>
    loops.flatMap(({ name, gaveUp, lateMs }) => {
      if (gaveUp) return [`loop ${name} gave up`];
      if (lateMs <= livenessTimeoutMs || isWaitingForLock()) return [];
      return [`loop ${name} is ${Math.round(lateMs / 1000)} s late with its heartbeat`];
    })
  );
  const now = liveness.clock.monotonic();
  const ended = liveness.workers.failures.filter(({ awaitsRestart, endedAt }) =>
    !awaitsRestart || now - endedAt > livenessTimeoutMs
  );
  const problems = [...ended.map(({ description }) => description), ...loopProblems];
  const loops = liveness.relays.flatMap((relay) => relay.loops.map(({ name }) => name));
  if (problems.length === 0) return { ok: true, body: { status: "alive", loops } };
  return { ok: false, body: { status: "stalled", problems } };
}

/** The cached queries behind the readiness probe. */
export interface ReadinessQueries {
  readonly schema: CachedQuery<Migration[]>;
  readonly readOnly: CachedQuery<boolean>;
  readonly rights: CachedQuery<MissingPrivilege[]>;
}

/**
 * Checks that the process is not stopping, that no worker has ended with an error, and that the database is reachable
 * and migrated. If a relay runs here, also checks its database privileges; a process that only fires needs fewer.
 *
 * A broker's outage is only a warning: the process can still serve requests and fire, which is the point of an outbox.
 * A consumer that ended with rejected credentials fails the probe, so that a release with a wrong password is stopped.
 */
export async function checkReadiness(
  core: Pick<Core, "databaseCheck" | "liveness">,
  queries: ReadinessQueries,
  stop: AbortSignal | undefined,
): Promise<ProbeResult> {
  if (stop?.aborted || core.liveness.isDraining) return { ok: false, body: { status: "draining" } };
  const problem = core.liveness.workers.failures.find(({ isBrokerFailure }) => !isBrokerFailure)?.description ??
    findRejectedConsumer(core.liveness) ??
    findDatabaseOutage(core) ??
    await findDatabaseProblem(queries, core.liveness.relays.length > 0, core.liveness.isWriter) ??
    findPermanentError(core);
  if (problem !== undefined) return { ok: false, body: { status: "unavailable", problem } };
  const warnings = [...core.liveness.brokerOutages.values()].map(describeOutage);
  return { ok: true, body: { status: "ready", ...warnings.length > 0 && { warnings } } };
}

/**
 * Reads the outages, because the workers' failures are forgotten as soon as a restart begins. In a restart loop, the
 * probe would then pass during each attempt, and one pass is enough for a rollout to continue.
 */
function findRejectedConsumer(liveness: Liveness): string | undefined {
  const outage = liveness.brokerOutages.values().find(({ endedByCredentials }) => endedByCredentials);
  return outage && describeOutage(outage);
}

function describeOutage({ name, cause }: BrokerOutage): string {
  return `consumer "${name}" cannot receive from its broker: ${cause}`;
}

/**
 * Describes a database outage that a worker in this process has met. Readiness checks this first, because the worker
 * knows the cause, whereas the probe's own query might only time out, or even succeed.
 */
function findDatabaseOutage({ liveness: { databaseError } }: Pick<Core, "liveness">): string | undefined {
  if (!(databaseError instanceof DatabaseUnreachable)) return undefined;
  return `work is waiting for the database (${errorType(databaseError)})`;
}

function findPermanentError(core: Pick<Core, "databaseCheck" | "liveness">): string | undefined {
  const { liveness } = core;
  const { databaseCheck } = core;
  // Report a failed database check only if a relay runs here. Nothing else repeats the check, so the probe would keep
  // failing after the repair.
  if (liveness.relays.length > 0 && databaseCheck.fatal) return databaseCheck.fatal.what;
  const error = liveness.databaseError;
  // The probe has just found no migration missing, and the worker has yet to look again.
  if (error instanceof MigrationsMissing) return "work is waiting for its next attempt after a migration";
  return error === undefined ? undefined : `the database rejects the relay's statements with ${errorType(error)}`;
}

/**
 * Describes why the database is unusable, or returns undefined. `delivers` adds the relay's privilege check; either
 * flag requires a writable server.
 */
export async function findDatabaseProblem(
  { schema, readOnly, rights }: ReadinessQueries,
  delivers: boolean,
  writes = false,
): Promise<string | undefined> {
  try {
    const missing = await schema.get();
    if (missing.length === 0) {
      if ((delivers || writes) && await readOnly.get()) return "this process may not write: the database is read-only";
      const lacking = delivers ? await rights.get() : [];
      if (lacking.length === 0) return undefined;
      return `this process may not ${lacking.map(({ what }) => what).join("; nor ")}`;
    }
    return `the database lacks ${missing.map(({ version, name }) => `migration ${version} "${name}"`).join(", ")}`;
  } catch (error) {
    // A newer schema is fine, because migrations are backward compatible. Failing here would remove every old process
    // from the load balancer before the new release has started.
    if (error instanceof MigrationsDiffer) return error.isNewer ? undefined : "the record of migrations was edited";
    // A driver's message may hold a password, so only its class, cause and code are shown.
    return `the database does not answer (${error instanceof QueryTimeout ? error.message : errorType(error)})`;
  }
}
