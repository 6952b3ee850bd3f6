import type { Probe, Work } from "./world.ts";

/** The truth about an incident. Whatever it does not allow is a violation. */
export interface Truth {
  /** The work that has to wait until the incident ends. */
  readonly stops?: (work: Work) => boolean;
  /** Whether the database may reject new orders. */
  readonly stopsOrders?: boolean;
  /** Whether the log may blame the database. */
  readonly isDatabaseFault?: boolean;
  /** Whether `deliverTask` rejects instead of waiting to record an outcome. That task then runs again. */
  readonly rejectsTasks?: boolean;
  /** How often the work may run again without using an attempt. Even `Infinity` requires it to back off. */
  readonly reruns?: (work: Work) => number;
  readonly cause?: Cause;
  /** The ids that `check` may report, and the classes or patterns of the errors that it may throw. */
  readonly findings?: readonly (string | RegExp)[];
  /** The probe that may fail until the repair. */
  readonly failingProbe?: Probe;
}

/** What a line of the log, and a finding, must say about each receiver or consumer that has waited for long. */
export interface Cause {
  readonly log: RegExp;
  readonly check: RegExp;
  /** Whether one line explains every wait, as for a locked table. Otherwise it must name the receiver or consumer. */
  readonly isShared?: boolean;
}

/** A broken rule, and what broke it. */
export type Violation = readonly [rule: string, example: string];
