/** An application that starts without a logging configuration. Its argument names the scenario. */
import { createRequire } from "node:module";
import process from "node:process";
import { type Config, configure } from "@logtape/logtape";
import { logger } from "../../../src/util/log.ts";

const log = logger(["scenario"]);

function levels(): void {
  log.info("a notice");
  log.warn("a warning");
  log.error("an error");
}

async function memoryStorage() {
  const { createClient } = await import("@libsql/client");
  const { libsqlStorage } = await import("../../../src/storage/sqlite/mod.ts");
  return libsqlStorage(createClient({ url: ":memory:" }));
}

const scenarios: Record<string, () => unknown> = {
  levels,
  "closed pipe"() {
    log.warn("a warning");
    process.stderr.emit("error", new Error("write EPIPE"));
  },
  async "test outbox"() {
    const { testOutbox } = await import("../../../src/testing/mod.ts");
    await testOutbox({ storage: await memoryStorage(), receivers: [] }).close();
    levels();
  },
  async configuration() {
    let now = 0;
    Object.defineProperty(performance, "now", { value: () => now });
    for (const _ of [1, 2, 3]) log.warn("before");
    now += 60_000;
    log.warn("before");
    for (const error of ["TypeError", "TypeError", "RangeError"]) log.warn("failed with {error}", { error });
    log.error("details\n{detail}", { detail: "Error: first\nsecond" });
    const configurations: Record<string, Config<"own", never>["loggers"][number]> = {
      "another category": { category: "shop", sinks: ["own"] },
      "a subcategory": { category: ["owed", "receiver"], sinks: ["own"] },
      "our category": { category: "owed", sinks: ["own"], lowestLevel: "error" },
      "turned off": { category: [], lowestLevel: null },
    };
    for (const [name, one] of Object.entries(configurations)) {
      const loggers = [one, { category: ["logtape", "meta"], lowestLevel: null }];
      await configure({ sinks: { own: () => {} }, loggers, reset: true });
      log.warn(name);
    }
  },
  async "another copy"() {
    const copy: { configure: typeof configure } = createRequire(import.meta.url)("@logtape/logtape");
    if (copy.configure === configure) throw new Error("require() returned the same copy of LogTape");
    const loggers = [["owed"], ["logtape", "meta"]].map((category) => ({ category, lowestLevel: null }));
    await copy.configure({ sinks: {}, loggers });
    levels();
  },
  async "outbox per request"() {
    const { warnOnce } = await import("../../../src/util/once.ts");
    for (const outbox of [{}, {}, {}]) {
      for (const receiver of ["mail", "ledger", "search"]) {
        warnOnce(outbox, "slow", receiver, () => log.warn("receiver {receiver} is slow", { receiver }));
      }
    }
  },
  async cycles() {
    const { event, fire, receiver } = await import("../../../mod.ts");
    const { onCommit, open } = await import("../firing/cycles.ts");
    const events = ["first", "second"].map((name) => event<null>(name));
    await using outbox = open(
      events.map((Step) => receiver(Step, `${Step.name}.echo`, (_, ctx) => fire(ctx, Step(null)), onCommit)),
    );
    for (const Step of events) await fire(outbox, Step(null));
  },
  async failures() {
    const { createOutbox, event, fire, receiver, runRelay } = await import("../../../mod.ts");
    const { inVirtualTime } = await import("../../support/virtual_time.ts");
    const Placed = event<{ card: string }>("orders.placed");
    const fail = ({ card }: { card: string }) => Promise.reject(new Error(card));
    await using outbox = createOutbox({
      name: "eu",
      storage: await memoryStorage(),
      receivers: [
        receiver(Placed, "cache", fail, { mode: "on-commit" }),
        receiver(Placed, "mail", fail),
        receiver(Placed, "sms", (order, ctx) => {
          ctx.log.warn("receiver {receiver} says {text}", { text: "a\nb\x1b" });
          return fail(order);
        }, { maxAttempts: 1 }),
        receiver(Placed, "partner", () => {}, { lane: "slow" }),
      ],
    });
    for (const _ of [1, 2, 3]) await fire(outbox, Placed({ card: "secret" }));
    await inVirtualTime(() => runRelay(outbox, { passes: 1 }));
  },
};

await scenarios[process.argv[2]!]!();
