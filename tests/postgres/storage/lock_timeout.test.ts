import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { postgresUrls } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { url } = postgresUrls().at(-1)!;

for (const [isReused, expected] of [[false, "999ms"], [true, "0"]] as const) {
  it(`a relay pool's lock_timeout is ${expected} if its client is ${isReused ? "the application's" : "its own"}`, async () => {
    let latest: postgres.Sql | undefined;
    const storage = backendOf(
      postgresStorage((options) => latest = isReused && latest ? latest : postgres(url, options)),
    );
    await using _closing = { [Symbol.asyncDispose]: () => storage.close() };
    await storage.wake();
    assert.equal((await latest!`show lock_timeout`)[0]!.lock_timeout, expected);
  });
}

it("the application's client gets no lock_timeout if a factory wraps it anew for each pool", async () => {
  const sql = postgres(url);
  const storage = backendOf(postgresStorage(() => new Proxy(sql, {})));
  await using _closing = { [Symbol.asyncDispose]: () => storage.close() };
  await storage.wake();
  assert.equal((await sql`show lock_timeout`)[0]!.lock_timeout, "0");
});
