import { longDuration } from "../util/duration.ts";
import { rejectUnknownOptions, requireInteger } from "../util/validation.ts";
import type { RateLimit, ReceiverOptions, TargetLimits } from "./receiver_options.ts";

/** A receiver's validated limits. At least one is set. */
export interface ReceiverLimits {
  /** See {@linkcode ReceiverOptions.concurrency}. */
  readonly concurrency: number | undefined;
  /** See {@linkcode ReceiverOptions.globalConcurrency}. */
  readonly globalConcurrency: number | undefined;
  /** See {@linkcode ReceiverOptions.rateLimit}, with the period in milliseconds. */
  readonly rate: { readonly max: number; readonly perMs: number } | undefined;
  /** See {@linkcode ReceiverOptions.perTarget}. */
  readonly perTarget?: ReceiverLimits;
}

/**
 * Checks a receiver's limits. Returns undefined if it has none.
 *
 * @throws {TypeError | RangeError} naming the receiver, the option and what is allowed
 */
export function resolveLimits(
  key: string,
  options: ReceiverOptions<never> & { readonly batch?: unknown },
): ReceiverLimits | undefined {
  const own = resolveScope(key, "", options, options.batch);
  if (options.perTarget === undefined) return own;
  if (options.targets === undefined) {
    throw new TypeError(`Cannot declare receiver "${key}": perTarget requires targets; add it, or leave perTarget out`);
  }
  if (typeof options.perTarget !== "object" || options.perTarget === null) {
    throw new TypeError(`Cannot declare receiver "${key}": perTarget must be an object, as in { concurrency: 2 }`);
  }
  const known = ["concurrency", "globalConcurrency", "rateLimit"];
  rejectUnknownOptions(options.perTarget, known, `declare receiver "${key}" with its perTarget`);
  const perTarget = resolveScope(key, "perTarget.", options.perTarget, options.batch);
  if (perTarget === undefined) return own;
  return Object.freeze({ concurrency: undefined, globalConcurrency: undefined, rate: undefined, ...own, perTarget });
}

function resolveScope(
  key: string,
  prefix: string,
  { concurrency, globalConcurrency, rateLimit }: TargetLimits,
  batch: unknown,
): ReceiverLimits | undefined {
  if (concurrency === undefined && globalConcurrency === undefined && rateLimit === undefined) return undefined;
  if (concurrency !== undefined) requireInteger(concurrency, 1, 1000, `${prefix}concurrency of receiver "${key}"`);
  if (globalConcurrency !== undefined) {
    requireInteger(globalConcurrency, 1, 1000, `${prefix}globalConcurrency of receiver "${key}"`);
    if (batch !== undefined) {
      throw new TypeError(
        `Cannot declare receiver "${key}": ${prefix}globalConcurrency cannot be combined with batch; ` +
          `use concurrency to limit the batches per relay, or rateLimit`,
      );
    }
  }
  const rate = rateLimit === undefined ? undefined : resolveRate(key, `${prefix}rateLimit`, rateLimit);
  return Object.freeze({ concurrency, globalConcurrency, rate });
}

/** Whether a limit, other than `perTarget`, holds across processes and therefore needs the database. */
export function isGlobal(limits: ReceiverLimits | undefined): boolean {
  return limits?.globalConcurrency !== undefined || limits?.rate !== undefined;
}

/** Whether the receiver or its targets have a global limit. */
export function hasGlobalLimits(limits: ReceiverLimits | undefined): boolean {
  return isGlobal(limits) || isGlobal(limits?.perTarget);
}

function resolveRate(key: string, option: string, rateLimit: RateLimit): ReceiverLimits["rate"] {
  if (rateLimit?.max === undefined || rateLimit.per === undefined) {
    throw new TypeError(
      `Cannot declare receiver "${key}": ${option} needs max and per, as in { max: 10, per: { seconds: 1 } }`,
    );
  }
  rejectUnknownOptions(rateLimit, ["max", "per"], `declare receiver "${key}" with its ${option}`);
  const { max, per } = rateLimit;
  requireInteger(max, 1, 1_000_000_000, `${option}.max of receiver "${key}"`);
  return Object.freeze({ max, perMs: longDuration(per, 1, `${option}.per of receiver "${key}"`) });
}
