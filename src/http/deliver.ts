import type { Outbox } from "../core.ts";
import { completesWithin } from "../util/timeout.ts";
import { durationFromText, millisecondsOf } from "../util/duration.ts";
import { errorType, logger } from "../util/log.ts";
import { runOnce } from "../relay/run_once.ts";
import type { ResolvedCreateHealthAppOptions } from "./options.ts";
import type { ProbeResult } from "./probes.ts";

const log = logger(["http"]);
const MAX_DEADLINE_MS = 3_600_000;

/**
 * Handles `POST /deliver`. Always responds by the deadline, since the caller may time out after it. Work already
 * started continues, and `outbox.close()` waits for it.
 *
 * @param findDatabaseProblem describes why the database is unusable, or returns undefined
 */
export async function deliver(
  outbox: Outbox,
  { signal, concurrency, deadlineMs }: ResolvedCreateHealthAppOptions,
  findDatabaseProblem: () => Promise<string | undefined>,
): Promise<ProbeResult<object>> {
  const startedAt = performance.now();
  if (signal?.aborted) return { ok: false, body: { status: "draining" } };
  const response = (async () => {
    const problem = await findDatabaseProblem();
    if (problem !== undefined) return { ok: false, body: { status: "unavailable", problem } };
    const leftMs = deadlineMs - (performance.now() - startedAt);
    // The deadline has passed, so do not start work that cannot be reported.
    if (leftMs <= 0) return late(deadlineMs);
    return { ok: true, body: await runOnce(outbox, { deadlineMs: leftMs, concurrency, signal }) };
  })();
  if (await completesWithin(response.then(() => {}, () => {}), deadlineMs)) return await response;
  response.catch((error) => log.warn("work started by POST /deliver failed with {error}", { error: errorType(error) }));
  return late(deadlineMs);
}

/** Parses `?deadline` to milliseconds: null if invalid, undefined if absent. */
export function parseDeadline(wanted: string | undefined): number | null | undefined {
  if (wanted === undefined) return undefined;
  const duration = durationFromText(wanted);
  const ms = duration === undefined ? NaN : Math.round(millisecondsOf(duration, "deadline"));
  return ms >= 1 && ms <= MAX_DEADLINE_MS ? ms : null;
}

function late(ms: number): ProbeResult {
  const problem = `the deadline of ${ms / 1000} s has passed and work is still running: ` +
    `a receiver takes longer than that, or the database does not answer`;
  return { ok: false, body: { status: "late", problem } };
}
