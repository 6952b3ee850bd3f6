import assert from "node:assert/strict";
import { it } from "node:test";
import { createOutbox, runRelay } from "../../../mod.ts";
import { codeOf } from "../../../src/storage/postgres/drivers/errors.ts";
import { errorType } from "../../../src/util/log.ts";
import { postgresUrls } from "../../support/databases.ts";
import { startPostgres } from "../../support/postgres_server.ts";
import { postgresSetups } from "../../support/postgres_setups.ts";

const { url, version } = postgresUrls()[0]!;

for (const [name, open] of Object.entries(postgresSetups)) {
  it(`a missing database is named, and not waited for: ${name}`, async () => {
    await using storage = open(Object.assign(new URL(url), { pathname: "/never_created" }).href, "owed");
    await using outbox = createOutbox({ storage, receivers: [] });
    const message = /never_created does not exist \(3D000\); correct the database's name, or create it/;
    await assert.rejects(runRelay(outbox, { waitForDatabase: true }), { name: "DatabaseUnreachable", message });
    assert.equal(await outbox.transaction(() => {}).catch(errorType), "DatabaseUnreachable (no such database: 3D000)");
  });
}

it("too many serialized keys are named in each driver's own error", async () => {
  // A full lock table would fail other tests' statements.
  await using server = await startPostgres(Number(version));
  const keys = Array.from({ length: 200_000 }, (_, index) => `user-${index}`);
  for (const [name, open] of Object.entries(postgresSetups)) {
    await using storage = open(server.url, "owed");
    await assert.rejects(storage.transaction((tx) => storage.serialize(tx, keys)), (error: Error) => {
      assert.match(
        error.message,
        /^Cannot lock 200000 more keys for serialize: .*out of shared memory.*fire fewer/,
        name,
      );
      assert.equal(codeOf(error), "53200", name);
      return true;
    });
  }
});
