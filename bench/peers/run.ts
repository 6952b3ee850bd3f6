import type { BenchDatabase, Resources } from "../harness/resources.ts";
import { type Job, jobOf } from "../harness/job.ts";
import { createUserTables } from "../harness/tables.ts";
import { type Runtime, type StartedProcess, startProcess } from "../../tests/support/processes.ts";
import type { Access } from "./access.ts";
import type { Peer, Shape } from "./peer.ts";
import { type Name, peers } from "./peers.ts";

/** State shared by all runs. */
export interface Bench {
  readonly resources: Pick<Resources, "postgres">;
  /** The runtime of the measured processes. */
  readonly runtime: Runtime;
}

type OpenAccess = (url: string) => Promise<Access>;
type ChangesOf = (id: number) => Partial<Job>;

/** One peer in a fresh database, which is dropped on disposal. */
export class Run implements AsyncDisposable {
  readonly name: Name;
  readonly peer: Peer;
  readonly shape: Shape;
  readonly db: BenchDatabase;
  readonly #runtime: Runtime;
  #access: Access | undefined;

  private constructor({ runtime }: Bench, name: Name, peer: Peer, shape: Shape, db: BenchDatabase) {
    this.name = name;
    this.peer = peer;
    this.shape = shape;
    this.db = db;
    this.#runtime = runtime;
  }

  /** Installs the peer. With `openAccess`, the peer connects through that; results are always verified directly. */
  static async begin(bench: Bench, name: Name, changes: Partial<Shape> = {}, openAccess?: OpenAccess): Promise<Run> {
    const run = new Run(bench, name, await peers[name](), shapeOf(changes), await bench.resources.postgres());
    try {
      run.#access = await openAccess?.(run.db.url);
      await install(run.peer, run.url, run.shape);
      return run;
    } catch (error) {
      await run[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Like `begin` and `fill`, but later rounds copy the database, which is much faster. Routed jobs are spread evenly. */
  static async withBacklog(
    bench: Bench,
    name: Name,
    n: number,
    changes: Partial<Shape> = {},
    openAccess?: OpenAccess,
  ): Promise<Run> {
    const [peer, shape] = [await peers[name](), shapeOf(changes)];
    const db = await bench.resources.postgres({
      key: JSON.stringify([name, n, shape]),
      async prepare(url) {
        await install(peer, url, shape);
        await fill(peer, url, shape, n, (id) => shape.routed ? { to: id % shape.receivers } : {});
      },
    });
    const run = new Run(bench, name, peer, shape, db);
    run.#access = await openAccess?.(db.url);
    return run;
  }

  /** The URL that the peer connects to. */
  get url(): string {
    return (this.#access ?? this.db).url;
  }

  /** Creates a backlog of n jobs, `chunk` per transaction. `changesOf` overrides fields of the standard job. */
  fill(n: number, changesOf?: ChangesOf, chunk?: number): Promise<void> {
    return fill(this.peer, this.db.url, this.shape, n, changesOf, chunk);
  }

  /** Starts a process that is measured. */
  start(child: "fire_child.ts" | "work_child.ts", n = 0): StartedProcess {
    return startProcess(new URL(child, import.meta.url), {
      runtime: this.#runtime,
      args: [this.name, this.url, JSON.stringify(this.shape), `${n}`],
      // The peers are in the folder's own node_modules.
      permissions: ["-A", "--node-modules-dir=manual"],
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _db = this.db;
    await this.#access?.[Symbol.asyncDispose]();
  }
}

function shapeOf(changes: Partial<Shape>): Shape {
  return { receivers: 1, writes: false, measuresLatency: false, ...changes };
}

async function install(peer: Peer, url: string, shape: Shape): Promise<void> {
  await createUserTables(url);
  await peer.install(url, shape);
}

async function fill(
  peer: Peer,
  url: string,
  shape: Shape,
  n: number,
  changesOf?: ChangesOf,
  chunk = 1000,
): Promise<void> {
  await using writer = await peer.openWriter(url, shape, 1);
  for (let i = 0; i < n; i += chunk) {
    await writer.fill(
      Array.from({ length: Math.min(chunk, n - i) }, (_, j) => ({ ...jobOf(i + j), ...changesOf?.(i + j) })),
    );
  }
}
