import assert from "node:assert/strict";
import { it } from "node:test";
import { guard } from "../../../src/storage/connection/guard.ts";

class LazyQuery extends Promise<void> {}

it("unwraps a guarded query for a batch, and passes on the application's proxy around one", () => {
  const query = new LazyQuery(() => {});
  const driver = { unsafe: (_text: string) => query, batch: (queries: unknown[]) => queries };
  const client = guard(driver, { refusal: null, foreignSavepoints: { wereSet: false } });
  const guarded = client.unsafe("select 1");
  const instrumented = new Proxy(guarded, {});
  const [first, second] = client.batch([guarded, instrumented]);
  assert.equal(first, query);
  assert.equal(second, instrumented);
});
