import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Tracker } from "../../../src/firing/tracker.ts";

describe("pending operations", () => {
  it("are awaited, including those they start", async () => {
    const tracker = new Tracker();
    const first = Promise.withResolvers<void>();
    const second = Promise.withResolvers<void>();
    const done: string[] = [];
    const detached = (async () => {
      await tracker.track(() => first.promise);
      await tracker.track(() => second.promise.then(() => void done.push("second")));
    })();
    const quiet = tracker.quiet().then(() => done.push("quiet"));
    first.resolve();
    setTimeout(second.resolve);
    await Promise.all([detached, quiet]);
    assert.deepEqual(done, ["second", "quiet"]);
  });

  it("can be awaited by several callers", async () => {
    const tracker = new Tracker();
    const first = Promise.withResolvers<void>();
    const second = Promise.withResolvers<void>();
    void tracker.track(() => first.promise);
    void tracker.track(() => second.promise);
    assert.equal(tracker.open, true);
    const both = Promise.all([tracker.quiet(), tracker.finish()]);
    first.resolve();
    second.resolve();
    await both;
    assert.equal(tracker.open, false);
  });

  it("fail completion on an unhandled failure", async () => {
    const tracker = new Tracker();
    void tracker.track(() => Promise.reject(new Error("unseen")));
    await assert.rejects(tracker.finish(), /unseen/);
    assert.equal(tracker.open, true);
  });

  it("do not fail completion on a handled failure", async () => {
    const tracker = new Tracker();
    await tracker.track(() => Promise.reject(new Error("seen"))).catch(() => {});
    await tracker.finish();
  });
});
