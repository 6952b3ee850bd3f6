import type { Settings } from "../../mod.ts";
import type { Job } from "../harness/job.ts";

/** How jobs are written and received in a run. */
export interface Shape {
  readonly receivers: number;
  /** Whether each job goes to one receiver instead of all. */
  readonly routed?: boolean;
  /** The number of ordering keys over which the jobs are spread. Without it, they are unordered. */
  readonly keys?: number;
  /** Whether each event has a key although the jobs are unordered. Only owed supports it. */
  readonly unorderedKeys?: boolean;
  /** Whether jobs are isolated by `Job.target`: owed's targets, or pg-boss's groups. */
  readonly targets?: boolean;
  /** Sends every job to this many targets instead. Only owed supports it. */
  readonly targetsPerJob?: number;
  /** Handler calls at once. Without it, each peer uses its settings for highest throughput. */
  readonly concurrency?: number;
  /** Jobs per handler call and transaction; 1 by default. */
  readonly batch?: number;
  /** How long a handler's write occupies its connection. */
  readonly writeMs?: number;
  /** Overrides of owed's settings. If given, even as `{}`, the peers use small queues and pools too. */
  readonly settings?: Settings;
  /** Whether a receiver writes a row to `effect`, if possible in one transaction with its acknowledgement. */
  readonly writes: boolean;
  /** Writes that row through the application's pool instead: alone, or in a transaction that deduplicates the job. */
  readonly ownWrite?: "plain" | "deduplicated";
  /** Whether the run measures latency instead of throughput. */
  readonly measuresLatency: boolean;
}

/** The start of every handler: counts the job, and returns a promise if the job simulates a remote call. */
export type Received = (job: Job) => Promise<void> | undefined;

/** A configured library or plain-SQL baseline. */
export interface Peer {
  /** Creates its tables in an empty database. */
  install(url: string, shape: Shape): Promise<void>;
  /** Connects a producer with the given number of concurrent transactions. */
  openWriter(url: string, shape: Shape, connections: number): Promise<Writer>;
  /** Loads the library and connects. The returned function starts a worker that runs until the process exits. */
  openWorker(url: string, shape: Shape, received: Received): Promise<() => Promise<void>>;
  /** Returns SQL that enqueues, for the first receiver, the rows `(i, target, payload, due)` of a query. */
  seed?(rows: string): string;
  /** SQL that counts unacknowledged jobs. */
  readonly unsettled: string;
  /** SQL that counts successful jobs, if the peer keeps them. */
  readonly succeeded?: string;
}

/** Writes jobs for a peer. */
export interface Writer extends AsyncDisposable {
  /** Enqueues jobs with the peer's bulk API. */
  fill(jobs: readonly Job[]): Promise<unknown>;
  /** Writes a business row and the job in one transaction. */
  fire(job: Job): Promise<unknown>;
}

/** The target of a job that names none is one of five healthy ones. */
export function targetOf({ id, target }: Job): string {
  return target ?? `healthy${id % 5}`;
}

/** The ordering key of a job in a run with keys. */
export function keyOf({ id }: Job, { keys }: Shape): string {
  return `key${id % keys!}`;
}

/** The statement that writing receivers run. */
export const EFFECT = "insert into effect values ($1, $2)";

/** Returns the statement and parameters with which every contestant writes these jobs. */
export function effectOf(jobs: readonly Job[], { writeMs }: Shape): [string, (string | number)[]] {
  if (jobs.length > 1) {
    return ["insert into effect select * from json_to_recordset($1::text::json) j(id bigint, note text)", [
      JSON.stringify(jobs),
    ]];
  }
  const { id, note } = jobs[0]!;
  return [writeMs ? `insert into effect select $1, $2 from pg_sleep(${writeMs / 1000})` : EFFECT, [id, note]];
}

/** Imports a library that the type checker cannot find: a peer that is not installed, or another checkout. */
export async function load<Package>(name: string): Promise<Package> {
  return await import(name);
}
