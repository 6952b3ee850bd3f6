/**
 * Warnings that are logged once. Each is identified by three values, which are separate so that a hot path builds no
 * string:
 *
 * - its owner, which is usually an outbox, because two outboxes in one process can each have the same problem
 * - its problem, a constant
 * - its subject, such as a receiver's key, or null
 * @module
 */
import { setBounded } from "./bounded_map.ts";
import { bypassThrottle } from "./console_log.ts";
import { stateOf } from "./resettable_state.ts";

/** The owner of warnings that are logged once per process. */
export const THIS_PROCESS: object = {};

/** For each owner and problem. Bounds the memory, because a subject may come from a message or an error. */
export const MAX_SUBJECTS = 10_000;

type Subject = string | null;

const createWarnings = (): Map<string, Map<Subject, true>> => new Map();

/**
 * Calls `warn` unless it was called for this owner, problem and subject, and returns whether it did. What `warn` logs
 * bypasses the console's throttle, because a warning that is omitted there would never come again.
 */
export function warnOnce(owner: object, problem: string, subject: Subject, warn: () => void): boolean {
  const warnings = stateOf(owner, createWarnings);
  let subjects = warnings.get(problem);
  if (subjects === undefined) warnings.set(problem, subjects = new Map());
  if (subjects.has(subject)) return false;
  setBounded(subjects, subject, true, MAX_SUBJECTS);
  bypassThrottle(warn);
  return true;
}

/** Whether `warnOnce` would do nothing, so that a costly search for the problem can be skipped. */
export function hasWarned(owner: object, problem: string, subject: Subject): boolean {
  return stateOf(owner, createWarnings).get(problem)?.has(subject) === true;
}

/** Call this when a problem has cleared, so that it is logged again if it returns. */
export function forgetWarning(owner: object, problem: string, subject: Subject): void {
  stateOf(owner, createWarnings).get(problem)?.delete(subject);
}
