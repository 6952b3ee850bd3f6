import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { z } from "zod";
import {
  type AnyEventDefinition,
  catalogue,
  compareCatalogues,
  consumer,
  createOutbox,
  deliverPending,
  event,
  fire,
  handle,
  publish,
  receiveMessage,
  receiver,
} from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { writeModule } from "../../support/doc_module.ts";
import { readText } from "../../support/source_files.ts";

const newStorage = () => libsqlStorage(createClient({ url: ":memory:" }));

it("the versioning guide's rename passes the check, and reaches waiting deliveries and old consumers", async () => {
  const [, code] = /^```ts\n([^]*?)^```$/m.exec(readText("docs/messaging/versioning.md"))!;
  using example = writeModule(`${code}\nexport { OrderPlaced };`);
  const guide = await import(example.path);

  const Released = event("orders.placed", { topic: "order.placed", schema: z.object({ total: z.string() }) });
  const [storage, broker, received] = [newStorage(), inProcessBroker(), [] as unknown[]];
  const receipt = (declared: AnyEventDefinition) => receiver(declared, "receipt", (order) => received.push(order));
  await using before = createOutbox({ storage, receivers: [receipt(Released), publish(broker, Released)] });
  await using after = createOutbox({ storage, receivers: [receipt(guide.OrderPlaced), guide.publisher(broker)] });
  assert.deepEqual(compareCatalogues(catalogue(before), catalogue(after)), []);

  await before.transaction((tx) => fire(tx, Released({ total: "1.00" })));
  await after.transaction((tx) => fire(tx, guide.OrderPlaced({ net_total: "2.00" })));
  assert.deepEqual(await deliverPending(after, { concurrency: 1 }), { succeeded: 4 });
  assert.deepEqual(received, [{ net_total: "1.00" }, { net_total: "2.00" }]);

  const totals: string[] = [];
  const billing = consumer("billing", {
    storage: newStorage(),
    handlers: { "order.placed": handle(Released, ({ total }) => totals.push(total)) },
  });
  for (const message of broker.published.filter(({ topic }) => topic === "order.placed")) {
    assert.equal(await receiveMessage(billing, message), "processed");
  }
  assert.deepEqual(totals, ["1.00", "2.00"]);
});
