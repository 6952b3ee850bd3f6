import process from "node:process";
import { isTerminal, printNotice } from "./output.ts";

const REDRAW_MS = 100;
const LOG_INTERVAL_MS = 10_000;

/** Shows progress on stderr: one redrawn line on a terminal, periodic lines otherwise. */
export class ProgressLine implements Disposable {
  readonly #what: string;
  readonly #now: () => number;
  readonly #isTerminal = isTerminal(process.stderr);
  #drawn = false;
  #next: number;

  /** `what` labels the count, as in "events pruned". `now` returns milliseconds. Short operations print nothing. */
  constructor(what: string, now: () => number = () => performance.now()) {
    this.#what = what;
    this.#now = now;
    this.#next = now() + (this.#isTerminal ? 2 * REDRAW_MS : LOG_INTERVAL_MS);
  }

  /** Updates the count. */
  at(done: number, total?: number, detail?: string): void {
    const now = this.#now();
    if (now < this.#next) return;
    this.#next = now + (this.#isTerminal ? REDRAW_MS : LOG_INTERVAL_MS);
    const line = `${done}${total === undefined ? "" : ` of ${total}`} ${this.#what}${detail ? `, ${detail}` : ""}`;
    if (!this.#isTerminal) return printNotice(`owed: ${line}`);
    this.#drawn = true;
    process.stderr.write(`\r\x1b[K${line}`);
  }

  /** Clears the line. */
  [Symbol.dispose](): void {
    if (this.#drawn) process.stderr.write("\r\x1b[K");
  }
}
