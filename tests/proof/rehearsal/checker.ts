/** Decides when to apply the rules of `checks/` to an incident, and collects their violations. */
import { realSleep } from "../../../src/util/clock.ts";
import { findExtraCalls, findWrongOrder } from "./checks/calls.ts";
import { findDelays, longWaiting, PROMPT_MS } from "./checks/delays.ts";
import { findFalseFindings, findFalseWarnings, findUnexplainedWaits } from "./checks/diagnoses.ts";
import { findWrongCommits, findWrongOutcomes } from "./checks/rows.ts";
import { takeTime } from "../../support/wait_for.ts";
import type { Production } from "./production.ts";
import type { Truth, Violation } from "./truth.ts";
import { isDone, ownerOf } from "./world.ts";

const ASK_AGAIN_MS = 300_000;
const PROBE_EVERY_MS = 10_000;

export class Checker {
  readonly production: Production;
  readonly truth: Truth;
  readonly log: readonly string[];
  /** Everything that `check` has printed. */
  readonly findings: string[] = [];
  readonly #examples = new Map<string, string[]>();
  /** When the cause of each receiver's or consumer's wait was last looked for. */
  readonly #askedAt = new Map<string, number>();

  /** @param log grows as the processes log warnings and errors */
  constructor(production: Production, truth: Truth, log: readonly string[]) {
    this.production = production;
    this.truth = truth;
    this.log = log;
  }

  get violations(): string[] {
    return [...this.#examples].map(([rule, all]) => `${rule} (${all.length} ×): ${all[0]}`);
  }

  /** The receivers and consumers whose wait needed an explanation. */
  get longWaits(): string[] {
    return [...this.#askedAt.keys()];
  }

  /** Whether the cause was looked for on behalf of everything that the incident has stopped. */
  get hasSeenEveryWait(): boolean {
    const { stops, cause } = this.truth;
    if (this.#askedAt.size === 0) return false;
    const stopped = this.production.world.work.filter((work) => stops?.(work) && !isDone(work));
    return cause?.isShared || stopped.every((work) => this.#askedAt.has(ownerOf(work)));
  }

  report(rule: string, example: string): void {
    this.#examples.getOrInsert(rule, []).push(example);
  }

  /** Looks for the cause of each long wait. Call this while the incident lasts. */
  async watchWaits(): Promise<void> {
    const waiting = [...new Set(longWaiting(this.production.world).map(ownerOf))];
    if (waiting.every((owner) => Date.now() - (this.#askedAt.get(owner) ?? -Infinity) < ASK_AGAIN_MS)) return;
    for (const owner of waiting) this.#askedAt.set(owner, Date.now());
    // The log goes first, because `check` writes to it too.
    this.#reportAll(findUnexplainedWaits("log", this.log, waiting, this.truth));
    this.#reportAll(findUnexplainedWaits("check", await this.check(), waiting, this.truth));
  }

  /** Probes every process, as an orchestrator does, until the signal aborts. */
  async watchProbes(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#probe();
      await realSleep(PROBE_EVERY_MS, signal);
    }
  }

  /** Applies the other rules, once the shop has had time to recover. */
  async conclude(repairedAt: number): Promise<void> {
    const { production, production: { world }, truth } = this;
    await this.#requireAllClear();
    this.#reportAll([
      ...await findWrongOutcomes(production),
      ...await findWrongCommits(production),
      ...findExtraCalls(world.work, truth),
      ...findWrongOrder(world.work),
      ...findDelays(world, truth, repairedAt),
      ...findFalseWarnings(this.log, truth),
    ]);
    for (const { of, error } of world.failures) {
      if (of === "worker" || !truth.stopsOrders) this.report(`failed ${of}`, String(error));
    }
  }

  /** Findings and failed probes may outlast the work's recovery only briefly, as until the next heartbeat. */
  async #requireAllClear(): Promise<void> {
    const deadline = Date.now() + PROMPT_MS;
    while (true) {
      const alarms = [...await this.check(), ...await this.#probe()];
      if (alarms.length === 0) return;
      if (Date.now() >= deadline) return this.report("an alarm outlasted the repair", alarms.join(" | "));
      await takeTime(PROBE_EVERY_MS);
    }
  }

  /** Returns all findings, and reports the false ones. */
  async check(): Promise<string[]> {
    const findings = await this.production.check();
    this.findings.push(...findings);
    this.#reportAll(findFalseFindings(findings, this.production.world.work, this.truth));
    return findings;
  }

  /** Returns the bodies of all failed probes, and reports those that should have passed. */
  async #probe(): Promise<string[]> {
    const failed = (await this.production.probe()).filter(({ status }) => status !== 200);
    for (const { probe, body } of failed) {
      if (probe !== this.truth.failingProbe) this.report(`${probe} failed`, body);
    }
    return failed.map(({ body }) => body);
  }

  #reportAll(violations: Iterable<Violation>): void {
    for (const [rule, example] of violations) this.report(rule, example);
  }
}
