// Checked by `deno check`: each `@ts-expect-error` fails when the line below it compiles.
import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";

it("a storage shows the members that the manual uses, and no queries", async () => {
  const storage = libsqlStorage(() => createClient({ url: ":memory:" }), { address: "shop_test" });
  await using outbox = createOutbox({ storage, receivers: [] });
  const { address } = outbox.storage;
  assert.equal(address, "shop_test");
  await outbox.storage.migrate();
  // @ts-expect-error a member of the private backend
  outbox.storage.claim;
});
