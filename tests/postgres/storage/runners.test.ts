import assert from "node:assert/strict";
import { it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { aDelivery, anEvent, dead } from "../../suite/storage/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { GivenFile } from "../../core/storage/sqlite/given.ts";
import { deliveryPageQueries } from "../../../src/storage/sql/queries/delivery_pages.ts";
import { lookupQueries } from "../../../src/operations/inspect/lookup_queries.ts";
import { sharedQueries } from "../../../src/operations/shared/queries.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const NOW = 1_800_000_000_000_000n;
const MALFORMED = ["", "x", "-1", "1.5", "9223372036854775808"];

async function checkArguments(storage: Backend): Promise<void> {
  const event = anEvent();
  await storage.transaction((tx) => storage.append(tx, [event], [aDelivery(event, { receiverKey: "r" })], NOW));

  // A duration keeps its fraction of a millisecond.
  assert.deepEqual(await storage.unlistedReceivers([], 1.5, NOW + 1_499n), []);
  assert.deepEqual(await storage.unlistedReceivers([], 1.5, NOW + 1_500n), ["r"]);

  const [claimed] = await storage.claim({ worker: "w", receivers: [{ key: "r", leaseMs: 1000 }], limit: 1, now: NOW });
  const { fence } = claimed!;
  await storage.settle([{ fence, settlement: dead() }], NOW);
  const deliveryIds = [...MALFORMED, fence.id, `0${fence.id}`];
  const ended = await storage.queries(deliveryPageQueries).ended({ status: "dead", deliveryIds, limit: 10 });
  assert.deepEqual(ended.map(({ id }) => id), [fence.id]);
  assert.deepEqual(await storage.queries(lookupQueries).unknownDeliveries(deliveryIds), MALFORMED);
  assert.deepEqual(await storage.queries(sharedQueries).countByStatus({ deliveryIds }), [{ status: "dead", count: 1 }]);
  assert.equal(await storage.queries(messageQueries).replay(MALFORMED), 0);
  assert.equal(await storage.queries(messageQueries).deadContent("x"), null);
}

it("shared queries take fractional durations and malformed ids, libSQL", async () => {
  await using given = await GivenFile.migrated();
  await checkArguments(given.storage());
});

it("a duration that is not finite is rejected instead of counting as zero, libSQL", async () => {
  await using given = await GivenFile.migrated();
  for (const windowMs of [Infinity, NaN]) {
    await assert.rejects(given.storage().inbox.prune("c", windowMs, 1), RangeError);
  }
});

for (const { version, url } of postgresUrls()) {
  it(`shared queries bind their arguments in a schema whose name contains "$19", Postgres ${version}`, async () => {
    await using place = await freshSchema(url);
    const schema = `${place.schema}'$19`;
    const storage = backendOf(postgresStorage(place.sql, { schema }));
    try {
      await storage.migrate();
      await checkArguments(storage);
    } finally {
      await place.sql.unsafe(`drop schema if exists "${schema}" cascade`);
    }
  });
}
