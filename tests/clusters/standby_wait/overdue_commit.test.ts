/** A commit that outlasts its deadline while it waits for the standby stays invisible, and counts once it is confirmed. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { consumer, createOutbox, deliverPending, fire, handle, OutcomeUnknown, receiver } from "../../../mod.ts";
import { DEADLINE_MS } from "../../../src/storage/connection/deadline.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { passDeadlines } from "../../support/manual_time.ts";
import { runOn } from "../../support/postgres_setups.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { Booked, Placed, startConsumer, untilWarned, warnings } from "./application.ts";
import { OWN_POOLS, Primary } from "./primary.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const REFUSED = /waits for a synchronous standby; bring the standby back/;

describe("a commit that waits for the standby beyond its deadline", () => {
  let primary: Primary;
  before(async () => void (primary = await Primary.start()));
  after(() => primary[Symbol.asyncDispose]());

  async function receiverCommitsOnce(setup: string, isOrdered: boolean): Promise<void> {
    const logs = await recordLogs();
    const { storage, schema } = await primary.open(setup);
    await using _storage = storage;
    const calls: string[] = [];
    const book = receiver(Placed, "book", async ({ id }, ctx) => {
      calls.push("book");
      const { client } = await ctx.transaction();
      await runOn(client, `insert into ${schema}.work (id) values (${id})`);
      await fire(ctx, Booked({ id }));
      await primary.loseStandbyIn(client);
    }, { ordered: isOrdered });
    const outbox = createOutbox({
      storage,
      receivers: [book, receiver(Booked, "charge", () => void calls.push("charge"))],
    });
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    await using _relay = await startRelay(outbox);
    await using _wait = primary.endingWait();

    await primary.untilCommitWaits();
    await passDeadlines(DEADLINE_MS);
    const hasGivenUp = () => warnings(logs, /receiver book lost the connection/).length > 0;
    await waitFor(async () => hasGivenUp() || await primary.count(`${schema}.work`), { what: "the relay to give up" });
    assert.equal(await primary.count(`${schema}.work`), 0);
    assert.equal(await primary.count(`${schema}.events`), 1);
    await assert.rejects(deliverPending(outbox), REFUSED);

    await primary.endWait();
    await waitFor(async () => await primary.count(`${schema}.deliveries`) === 0, { what: "both deliveries" });
    assert.deepEqual(calls, ["book", "charge"]);
    assert.equal(await primary.count(`${schema}.history where attempts = 1`), 2);
  }

  for (const setup of [...OWN_POOLS, "a pool of pg"]) {
    it(`of a receiver stays invisible, and uses no attempt, with ${setup}`, () => receiverCommitsOnce(setup, false));

    it(`of a consumer stays invisible, and its message is processed once, with ${setup}`, async () => {
      const logs = await recordLogs();
      const { storage, schema } = await primary.open(setup);
      await using _storage = storage;
      let calls = 0;
      const book = handle(Placed, async ({ id }, ctx) => {
        calls++;
        await runOn(ctx.client, `insert into ${schema}.work (id) values (${id})`);
        await primary.loseStandbyIn(ctx.client);
      });
      await using running = await startConsumer(consumer("billing", { handlers: { [Placed.name]: book }, storage }));
      await using _wait = primary.endingWait();
      await running.send(1);

      await primary.untilCommitWaits();
      await passDeadlines(DEADLINE_MS);
      await untilWarned(logs, /could not record a message .*commits wait for a synchronous standby/);
      assert.equal(await primary.count(`${schema}.work`), 0);
      assert.deepEqual(running.acknowledged, []);

      await primary.endWait();
      await waitFor(() => running.acknowledged.length, { what: "the acknowledgement" });
      assert.equal(calls, 1);
      assert.equal(await primary.count(`${schema}.work`), 1);
      assert.equal(await primary.count(`${schema}.inbox where status = 'processed' and last_error is null`), 1);
    });
  }

  it("of an ordered receiver, which records its success last, stays invisible too", () =>
    receiverCommitsOnce(OWN_POOLS[0]!, true));

  for (const setup of OWN_POOLS) {
    it(`is followed by no further write, and survives closing the storage, with ${setup}`, async () => {
      const { storage, schema } = await primary.open(setup);
      await using _storage = storage;
      await using _wait = primary.endingWait();
      const outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => {})] });
      const place = (id: number) => outbox.transaction((tx) => fire(tx, Placed({ id })));
      await place(1);
      await deliverPending(outbox);
      await place(2);

      const committing = outbox.transaction(async (tx) => {
        await fire(tx, Placed({ id: 3 }));
        await primary.loseStandbyIn(tx.client);
      });
      const unknown = assert.rejects(committing, OutcomeUnknown);
      await primary.untilCommitWaits();
      await passDeadlines(DEADLINE_MS);
      await unknown;
      await outbox.transaction((tx) => runOn(tx.client, "select 'the application can still read'"));
      await assert.rejects(deliverPending(outbox), REFUSED);
      await assert.rejects(storage.inbox.announce("billing", [{ topic: Placed.name, version: 1 }]), REFUSED);
      await assert.rejects(storage.queries(successQueries).rememberSuccesses(), REFUSED);
      assert.equal((await storage.queries(monitorQueries).health()).receivers[0]?.owed, 1);

      await storage.close();
      await primary.untilCommitWaits();
      assert.equal(await primary.count(`${schema}.events`), 2);
    });
  }
});
