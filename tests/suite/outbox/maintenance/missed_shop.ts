import assert from "node:assert/strict";
import {
  backfill,
  checkOutbox,
  type CreateOutboxOptions,
  deliverPending,
  type Duration,
  event,
  type Finding,
  type Outbox,
  type Receiver,
} from "../../../../mod.ts";
import { buildOutbox } from "../../../../src/outbox.ts";
import { ManualClock } from "../../../../src/testing/manual_clock.ts";
import { uuidv7 } from "../../../../src/util/uuid.ts";
import { backgroundWork } from "../../../support/relay.ts";
import { type Case, type Given, upTo } from "../given.ts";
import { UNRELATED } from "../samples.ts";

export const Placed = event<number>("order.placed");
export const Viewed = event<number>("page.viewed");
export const FORGETFUL = { settings: { keepSettled: false } };

/** Processes that share a manual clock, which also dates the ids of their events. */
export class Shop {
  readonly clock = new ManualClock(new Date("2024-01-01T00:00:00Z"));
  readonly #given: Given;

  constructor(given: Given) {
    this.#given = given;
  }

  process(receivers: Receiver[], options: Partial<CreateOutboxOptions> = {}): Outbox {
    // A plain producer's events would be routed, and so not missed.
    if (receivers.length === 0) receivers = [UNRELATED];
    return buildOutbox({ storage: this.#given.storage, receivers, events: [Placed, Viewed], ...options }, this.clock);
  }

  /** A process that has run one pass. */
  async worker(receivers: Receiver[], options: Partial<CreateOutboxOptions> = {}): Promise<Outbox> {
    const outbox = this.process(receivers, options);
    await this.pass(outbox);
    return outbox;
  }

  async pass(outbox: Outbox, after: Duration = { minutes: 1 }): Promise<void> {
    this.clock.advance(after);
    await deliverPending(outbox);
    await backgroundWork(outbox);
  }

  /** `openForMs` dates the ids earlier, as if their transaction had taken that long to commit. */
  async fire(outbox: Outbox, count: number, { type = Placed, openForMs = 0 } = {}): Promise<string[]> {
    this.clock.advance({ seconds: 1 });
    const { now } = Date;
    Date.now = () => this.clock.date.getTime() - openForMs;
    try {
      return await this.#given.fire(outbox, ...upTo(count).map((n) => type(n)));
    } finally {
      Date.now = now;
      // Ids follow a clock backwards only after a large step.
      uuidv7();
      await backgroundWork(outbox);
    }
  }

  get warnings(): string[] {
    return this.#given.logs.lines("warning").filter((line) => line.includes("missed"));
  }

  async assertSilent(worker: Outbox): Promise<void> {
    await this.pass(worker);
    assert.deepEqual([await gaps(worker), this.warnings], [[], []]);
  }
}

export const inShop = (test: (shop: Shop, given: Given) => Promise<void>): Case => (given) =>
  test(new Shop(given), given);

export async function findings(outbox: Outbox): Promise<Finding[]> {
  return (await checkOutbox(outbox)).filter(({ id }) => id === "R005");
}

/** Each finding in short, such as "points missed 3". */
export async function gaps(outbox: Outbox): Promise<string[]> {
  return (await findings(outbox)).map(({ what }) => what.replace(/^receiver "(.+?)" (.*?\d+) .*/, "$1 $2"));
}

/** Does what the command in a text says, and returns how many deliveries that added or would add. */
export async function follow(outbox: Outbox, text: string): Promise<number> {
  const option = (name: string): string | undefined => new RegExp(`--${name} ([^ \`]+)`).exec(text)?.[1];
  const [since, until] = [option("since"), option("until")].map((time) => time ? new Date(time) : undefined);
  const [allowRepeats, dryRun] = [/ --allow-repeats[ `]/.test(text), text.includes(" --dry-run`")];
  const options = { events: [option("event")!], ...since && { since }, ...until && { until }, allowRepeats, dryRun };
  return (await backfill(outbox, option("receiver")!, options)).added;
}

/** Runs the preview in a text for real, as an operator does who accepts its risks. */
export function followWithoutDryRun(outbox: Outbox, text: string): Promise<number> {
  assert.match(text, / --dry-run`/);
  return follow(outbox, text.replace(" --dry-run`", "`"));
}
