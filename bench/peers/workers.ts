import type { StartedProcess } from "../../tests/support/processes.ts";
import { waitFor } from "../../tests/support/wait_for.ts";
import type { Run } from "./run.ts";
import type { Progress } from "./work_child.ts";

/** Long enough for 8 GB of payloads. */
const TIMEOUT_MS = 600_000;

/** Worker processes that connect first and then start together. Killed on disposal. */
export class Workers implements AsyncDisposable {
  readonly #processes: readonly StartedProcess[];
  #ended: string | undefined;

  private constructor(processes: readonly StartedProcess[]) {
    this.#processes = processes;
    for (const { exited, stderr } of processes) {
      void exited.then((exit) => this.#ended ??= `${JSON.stringify(exit)}: ${stderr.join("\n")}`);
    }
  }

  static async start(run: Run, count = 1): Promise<Workers> {
    const workers = new Workers(Array.from({ length: count }, () => run.start("work_child.ts")));
    await Promise.all(workers.#processes.map((process) => process.line("ready")));
    await Promise.all(workers.#processes.map((process) => process.write("start\n")));
    return workers;
  }

  /** Returns each worker's latest report. */
  progress(): Progress[] {
    return this.#processes.flatMap(({ stdout }) => stdout.length > 1 ? [JSON.parse(stdout.at(-1)!)] : []);
  }

  /** The total number of jobs received. */
  get received(): number {
    return this.progress().reduce((sum, { received }) => sum + received, 0);
  }

  /** Returns the single worker's first report with at least this many jobs. */
  progressAt(received: number): Progress {
    return this.lines().map((line): Progress => JSON.parse(line)).find((reported) => reported.received >= received)!;
  }

  /** All lines after the first. */
  lines(): string[] {
    return this.#processes.flatMap(({ stdout }) => stdout.slice(1));
  }

  /** Polls a condition. Fails immediately if a worker exits. */
  async until(holds: () => boolean | Promise<boolean>, what: string): Promise<void> {
    await waitFor(() => {
      if (this.#ended) throw new Error(`A worker ended with ${this.#ended}`);
      return holds();
    }, { what, extraMs: TIMEOUT_MS, everyMs: 2 });
  }

  async peakMegabytes(): Promise<number> {
    const peaks = this.#processes.map(async (process) => {
      process.endInput();
      return Number(/[\d.]+/.exec(await process.line("peakMegabytes"))![0]);
    });
    return Math.max(...await Promise.all(peaks));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.map((process) => process[Symbol.asyncDispose]()));
  }
}
