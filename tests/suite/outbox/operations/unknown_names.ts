import assert from "node:assert/strict";
import {
  cancelDeliveries,
  deadDeliveries,
  deadMessages,
  discardMessages,
  failedDeliveries,
  listDeliveries,
  listTargets,
  type Outbox,
  receiveMessage,
  reconcileMessages,
  replayMessages,
} from "../../../../mod.ts";
import { backgroundWork } from "../../../support/relay.ts";
import { billing } from "../../consuming/given.ts";
import { message } from "../../consuming/samples.ts";
import type { Cases, Given } from "../given.ts";
import { onOrder, order, OrderPlaced } from "../samples.ts";

const reason = "no longer wanted";

const ON_RECEIVERS: Record<string, (outbox: Outbox, receivers: string[]) => Promise<unknown>> = {
  deadDeliveries: (outbox, receivers) => deadDeliveries(outbox, { receivers }),
  failedDeliveries: (outbox, receivers) => failedDeliveries(outbox, { receivers }),
  listDeliveries: (outbox, receivers) => listDeliveries(outbox, { receivers }),
  listTargets: (outbox, receivers) => listTargets(outbox, { receivers }),
};

export const unknownNameCases: Cases = {
  ...Object.fromEntries(
    Object.entries(ON_RECEIVERS).map(([name, run]) => [
      `${name} warns once of a receiver that is known nowhere`,
      async (given: Given) => {
        await given.storage.announce({ app: "other", release: "", receivers: ["elsewhere"] });
        const outbox = given.outbox([onOrder("remind")]);
        await given.fire(outbox, order());
        for (let call = 0; call < 2; call++) await run(outbox, ["remind", "elsewhere", "remnid"]);
        await backgroundWork(outbox);
        assert.equal(given.logs.problems().length, 1);
        assert.match(
          given.logs.problems()[0]!,
          /of receiver remnid, which no process has recorded; check its spelling/,
        );
      },
    ]),
  ),

  "a cancellation refuses a name that is known nowhere, and changes nothing": async (given) => {
    await given.storage.announce({ app: "other", release: "", receivers: ["elsewhere"] });
    const outbox = given.outbox([onOrder("remind")]);
    await given.fire(outbox, order());
    const misspelt = { receivers: ["remind", "elsewhere", "remnid"], reason };
    const refusal = { name: "TypeError", message: /of receiver "remnid": .* check its spelling/ };
    await assert.rejects(cancelDeliveries(outbox, misspelt), refusal);
    await assert.rejects(outbox.transaction((tx) => cancelDeliveries(tx, misspelt)), refusal);
    await assert.rejects(cancelDeliveries(outbox, { event: "orders.plcaed", reason }), /of event "orders.plcaed"/);
    assert.deepEqual(await cancelDeliveries(outbox, { receivers: ["remind", "elsewhere"], reason }), { cancelled: 1 });
  },

  "a plain producer's cancellation only warns, because its relay may not have started": async (given) => {
    const producer = given.outbox([], { events: [OrderPlaced] });
    await cancelDeliveries(producer, { receivers: ["remind"], reason });
    await producer.transaction((tx) => cancelDeliveries(tx, { receivers: ["remind", "mail"], reason }));
    await backgroundWork(producer);
    assert.deepEqual(
      given.logs.problems().map((line) => /of receiver (\w+), which no process/.exec(line)?.[1]),
      ["remind", "mail"],
    );
  },

  "a receiver whose deliveries are found is known without an announcement": async (given) => {
    const before = given.outbox([onOrder("removed")]);
    await given.fire(before, order());
    await backgroundWork(before);
    await given.database.query(`delete from ${given.database.table("receivers")}`);
    assert.equal((await listDeliveries(given.outbox([]), { receivers: ["removed"] })).deliveries.length, 1);
    assert.deepEqual(await cancelDeliveries(given.outbox([]), { receivers: ["removed"], reason }), { cancelled: 1 });
    assert.deepEqual(given.logs.problems(), []);
  },

  "operations on messages warn once of a consumer that is known nowhere": async (given) => {
    await receiveMessage(billing(given, () => {}), message());
    await given.storage.inbox.announce("search", [{ topic: "order.placed", version: 1 }]);
    for (const run of [deadMessages, replayMessages, discardMessages, reconcileMessages]) {
      const outbox = given.outbox([]);
      for (let call = 0; call < 2; call++) await run(outbox, { consumers: ["billing", "search", "biling"] });
    }
    assert.deepEqual(
      given.logs.problems().map((line) => /of consumer (\w+), which no/.exec(line)?.[1]),
      Array(4).fill("biling"),
    );
  },
};
