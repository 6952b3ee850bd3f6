import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, type Outbox } from "../../../mod.ts";
import { createHealthApp, type CreateHealthAppOptions } from "../../../src/http/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";

const outbox = () => createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [] });

it("an unknown option, and one out of range, is refused by name", () => {
  const refused: [object, RegExp][] = [
    [{ tokne: "x" }, /Cannot make the health app: unknown option "tokne", allowed are signal, patience/],
    [{ timeout: 5 }, /the option timeout: expected a duration/],
    [{ maxAge: { seconds: 0 } }, /the option maxAge/],
    [{ patience: { years: 1 } }, /the option patience/],
    [{ deadline: { seconds: -1 } }, /the option deadline/],
    [{ concurrency: 0 }, /the option concurrency/],
    [{ token: "short" }, /at least 16 characters/],
  ];
  for (const [options, says] of refused) {
    assert.throws(() => createHealthApp(outbox(), options as CreateHealthAppOptions), says);
  }
});

it("rejects an invalid outbox", () => {
  assert.throws(
    () => createHealthApp({} as Outbox),
    /Cannot make the health app: the first argument must be an outbox/,
  );
});

it("responses are not cacheable", async () => {
  const app = createHealthApp(outbox());
  for (const path of ["/livez", "/readyz", "/metrics"]) {
    assert.equal((await app.request(path)).headers.get("cache-control"), "no-store");
  }
});
