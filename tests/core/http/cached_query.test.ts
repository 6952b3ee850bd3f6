import assert from "node:assert/strict";
import { it } from "node:test";
import { CachedQuery, QueryTimeout } from "../../../src/http/cached_query.ts";

it("concurrent callers share one query", async () => {
  let asked = 0;
  const answers = Promise.withResolvers<string>();
  const look = new CachedQuery(() => {
    asked++;
    return answers.promise;
  }, { timeoutMs: 5000, maxAgeMs: 0 });
  const all = [look.get(), look.get(), look.get()];
  answers.resolve("yes");
  assert.deepEqual(await Promise.all(all), ["yes", "yes", "yes"]);
  assert.equal(asked, 1);
  await look.get();
  assert.equal(asked, 2);
});

it("caches results but not errors", async () => {
  let asked = 0;
  const look = new CachedQuery(() => ++asked === 1 ? Promise.reject(new Error("no")) : Promise.resolve(asked), {
    timeoutMs: 5000,
    maxAgeMs: 60_000,
  });
  await assert.rejects(look.get(), /no/);
  assert.deepEqual([await look.get(), await look.get()], [2, 2]);
});

it("handles a query that throws synchronously", async () => {
  const look = new CachedQuery(() => {
    throw new Error("at once");
  }, { timeoutMs: 5000, maxAgeMs: 0 });
  await assert.rejects(look.get(), /at once/);
});

it("times out a slow query and caches its result for the next caller", async () => {
  const answers = Promise.withResolvers<number>();
  const look = new CachedQuery(() => answers.promise, { timeoutMs: 10, maxAgeMs: 60_000 });
  await assert.rejects(look.get(), QueryTimeout);
  answers.resolve(7);
  await answers.promise;
  assert.equal(await look.get(), 7);
});
