import assert from "node:assert/strict";
import { waitFor } from "../../support/wait_for.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import type { Cases } from "./given.ts";
import { range } from "./samples.ts";

interface TestListener extends Disposable {
  heard: number;
}

async function listen(storage: Backend): Promise<TestListener> {
  const stop = new AbortController();
  const ear: TestListener = { heard: 0, [Symbol.dispose]: () => stop.abort() };
  await storage.listen(() => ear.heard++, stop.signal);
  return ear;
}

export const wakeCases: Cases = {
  "works without listeners": async (given) => {
    await given.storage.wake();
  },

  "reaches the same process": async (given) => {
    using ear = await listen(given.storage);
    await given.storage.wake();
    await waitFor(() => ear.heard > 0, { what: "the wake" });
  },

  "reaches other processes": async (given) => {
    using ear = await listen(given.second);
    await given.storage.wake();
    await waitFor(() => ear.heard > 0, { what: "the wake" });
  },

  "reaches every listener": async (given) => {
    using first = await listen(given.storage);
    using second = await listen(given.storage);
    await given.storage.wake();
    await waitFor(() => first.heard > 0 && second.heard > 0, { what: "both to hear it" });
  },

  "can be sent repeatedly": async (given) => {
    using ear = await listen(given.storage);
    for (const _ of range(3)) {
      ear.heard = 0;
      await given.storage.wake();
      await waitFor(() => ear.heard > 0, { what: "the wake" });
    }
  },

  "is not received after an abort": async (given) => {
    const deaf = await listen(given.storage);
    deaf[Symbol.dispose]();
    using ear = await listen(given.storage);
    deaf.heard = 0;
    await given.storage.wake();
    await waitFor(() => ear.heard > 0, { what: "the wake" });
    assert.equal(deaf.heard, 0);
  },

  "does not listen if the signal is already aborted": async (given) => {
    await given.storage.listen(() => assert.fail("heard"), AbortSignal.abort());
    using ear = await listen(given.storage);
    await given.storage.wake();
    await waitFor(() => ear.heard > 0, { what: "the wake" });
  },

  "neither waits for nor blocks transactions": async (given) => {
    using ear = await listen(given.storage);
    await given.storage.transaction(async (tx) => {
      await given.note(tx.client, "work");
      await given.second.wake();
      await waitFor(() => ear.heard > 0, { what: "the wake" });
    });
  },
};
