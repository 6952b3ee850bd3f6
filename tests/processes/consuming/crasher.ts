import { env } from "node:process";
import { consumer, event, handle, type IncomingMessage, receiveMessage, retryParked } from "../../../mod.ts";
import { execute } from "../e2e/app.ts";
import { applicationStorage } from "../../support/application_storage.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";

/** The processing steps at which the consumer can hang, in order. */
export type Step = "claimed" | "worked" | "failed" | "kept" | "recorded";

/** Instructions for the consumer process. */
export interface Orders {
  readonly site: "transaction" | "outside";
  readonly fails: boolean;
  /** Takes the message, or tries again what is parked. */
  readonly does: "receive" | "retry";
  readonly holds?: Step;
}

const Fact = event<{ n: number }>("fact");

/** The one message of this test. */
export const fact: IncomingMessage = {
  topic: "fact",
  id: null,
  key: null,
  headers: {},
  body: new TextEncoder().encode('{"event_id":"fact-1","version":1,"payload":{"n":1}}'),
};

/** Runs the instructions. External work is simulated by a separate transaction. */
export async function consume(storage: Backend, { site, fails, does, holds }: Orders): Promise<string[]> {
  const hold = async (step: Step): Promise<void> => {
    if (step !== holds) return;
    console.log(`holding ${step}`);
    await new Promise(() => setInterval(() => {}, 60_000));
  };
  const kept = new Proxy(storage.inbox, {
    get(target, verb) {
      const value: unknown = Reflect.get(target, verb, target);
      if (typeof value !== "function") return value;
      return async (...args: unknown[]) => {
        const keeps = verb === "park" || verb === "deadLetter";
        if (keeps) await hold("failed");
        const result: unknown = await Reflect.apply(value, target, args);
        if (keeps) await hold("kept");
        return result;
      };
    },
  });
  const held = new Proxy(storage, {
    get(target, verb) {
      if (verb === "inbox") return kept;
      const value: unknown = Reflect.get(target, verb, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
  const one = consumer("crashing", {
    storage: held,
    site,
    settings: { lease: { seconds: 1 }, backoff: { base: { milliseconds: 1 }, cap: { milliseconds: 1 } } },
    handlers: {
      fact: handle(Fact, async ({ n }, ctx) => {
        await hold("claimed");
        const effect = `insert into effects (n) values (${n})`;
        if (site === "outside") await storage.transaction((tx) => execute(tx.client, effect));
        else await execute(ctx.client, effect);
        await hold("worked");
        if (fails) throw new Error("no luck");
      }),
    },
  });
  const outcomes = does === "receive" ? [await receiveMessage(one, fact)] : await retryParked(one, { limit: 1 });
  await hold("recorded");
  return outcomes;
}

if (env.CRASHER) {
  const storage = await applicationStorage();
  console.log((await consume(storage, JSON.parse(env.CRASHER))).join(" "));
  await storage.close();
}
