import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres";
import {
  checkOutbox,
  createOutbox,
  deliverPending,
  event,
  fire,
  type Outbox,
  pause,
  pruneEvents,
  receiver,
  resume,
} from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { startRelay } from "../../support/relay.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { waitFor } from "../../support/wait_for.ts";
import { retriesWithoutPruning } from "../../suite/consuming/pruning.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";

const Kept = event<null>("orders.kept");
const Placed = event<{ n: number }>("orders.placed", { retention: "succeeded", key: ({ n }) => `order-${n}` });

const needed: Readonly<Record<string, readonly string[]>> = {
  migrations: ["select"],
  events: ["select", "update", "delete"],
  deliveries: ["select", "update", "delete"],
  history: ["select", "insert", "delete"],
  receivers: ["select", "insert", "update", "delete"],
  receiver_successes: ["select", "insert", "update"],
  declarations: ["select"],
  cancellations: ["select", "delete"],
};

/** A migrated schema, and a role that may do there what it is granted. */
class Given implements AsyncDisposable {
  readonly #place: FreshSchema;
  readonly role: string;

  private constructor(place: FreshSchema) {
    this.#place = place;
    this.role = `${place.schema}_role`;
  }

  static async migrated(url: string): Promise<Given> {
    const given = new Given(await freshSchema(url));
    await using owner = given.outbox(url);
    await owner.storage.migrate();
    await given.say(`create role ${given.role} login; grant usage on schema ${given.schema} to ${given.role}`);
    return given;
  }

  get schema(): string {
    return this.#place.schema;
  }

  /** As the owner. */
  async say(sql: string): Promise<void> {
    await this.#place.sql.unsafe(sql);
  }

  async granted(tables: Readonly<Record<string, readonly string[]>>): Promise<void> {
    for (const [table, rights] of Object.entries(tables)) {
      await this.say(`grant ${rights.join(", ")} on ${this.schema}.${table} to ${this.role}`);
    }
  }

  outbox(url: string, ran: number[] = [], ordered = false): Outbox {
    const storage = postgresStorage(
      (options) => postgres(url, { ...options, onnotice: () => {} }),
      { schema: this.schema },
    );
    const note = receiver(Placed, "note", ({ n }) => {
      ran.push(n);
      if (n < 0) throw new Error("no luck");
    }, { maxAttempts: 1, ordered });
    return createOutbox({
      storage,
      receivers: [note],
      events: [Kept],
      settings: { poll: { milliseconds: 20 }, pruneEvery: { milliseconds: 20 } },
    });
  }

  /** As the role. */
  asRole(ran: number[] = [], ordered = false): Outbox {
    const url = new URL(this.#place.url);
    url.username = this.role;
    return this.outbox(url.href, ran, ordered);
  }

  asOwner(): Outbox {
    return this.outbox(this.#place.url);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.say(`drop owned by ${this.role}`);
    await this.say(`drop role ${this.role}`);
    await this.#place[Symbol.asyncDispose]();
  }
}

async function ready(outbox: Outbox): Promise<[number, string]> {
  const response = await patientHealthApp(outbox).request("/readyz");
  return [response.status, await response.text()];
}

for (const { version, url } of postgresUrls()) {
  describe(`relay role privileges, Postgres ${version}`, () => {
    it("a role without any grant on pauses obeys them", async () => {
      await using given = await Given.migrated(url);
      await given.granted(needed);
      await using owner = given.asOwner();
      await using relay = given.asRole();
      await owner.transaction((tx) => fire(tx, Placed({ n: 1 })));
      await pause(owner, { receiver: "note" });
      assert.deepEqual(await deliverPending(relay), {});
      await assert.rejects(resume(relay, { receiver: "note" }), /permission denied/);
      await resume(owner, { receiver: "note" });
      assert.deepEqual(await deliverPending(relay), { succeeded: 1 });
    });

    it("a consumer that may not delete from its inbox still retries", async () => {
      await using given = await Given.migrated(url);
      await given.granted({
        ...needed,
        inbox: ["select", "insert", "update"],
        dead_messages: ["select", "insert"],
        consumers_seen: ["select", "insert", "update"],
      });
      await using outbox = given.asRole();
      await retriesWithoutPruning(backendOf(outbox.storage));
    });

    it("the checked privileges suffice to deliver, dead-letter, prune and announce", async () => {
      await using given = await Given.migrated(url);
      // Heartbeats are optional, but a relay that runs for five seconds would log that it may not write one.
      await given.granted({ ...needed, heartbeats: ["select", "insert", "update", "delete"] });
      const logs = await recordLogs();
      await using owner = given.asOwner();
      await owner.transaction(async (tx) => {
        for (const n of [1, 2, -1]) await fire(tx, Placed({ n }));
      });
      const ran: number[] = [];
      await using outbox = given.asRole(ran);
      assert.deepEqual(
        await backendOf(outbox.storage).missingPrivileges({ prunes: true, ordered: false }),
        [],
      );
      await using relay = await startRelay(outbox);
      // Those that succeeded go, and the one that died stays.
      await waitFor(async () => (await backendOf(owner.storage).findEvents({})).length === 1, { what: "the prune" });
      assert.equal((await ready(outbox))[0], 200);
      assert.deepEqual(await relay.stop(), { succeeded: 2, dead: 1 });
      await backendOf(outbox.storage).queries(successQueries).rememberSuccesses();
      const { announced } = await backendOf(owner.storage).queries(checkQueries).inspect();
      assert.deepEqual(announced.map(({ receiverKey }) => receiverKey), ["note"]);
      assert.ok(!logs.everything.includes("42501"), logs.everything);
    });

    it("check reports each missing privilege with a GRANT that fixes it", async () => {
      await using given = await Given.migrated(url);
      await given.granted(needed);
      await using outbox = given.asRole();
      const found = async () => (await checkOutbox(outbox)).filter(({ id }) => id === "P001");
      assert.deepEqual(await found(), []);
      for (const [table, rights] of Object.entries(needed)) {
        for (const right of rights) {
          await given.say(`revoke ${right} on ${given.schema}.${table} from ${given.role}`);
          const grant = `grant ${right} on ${given.schema}.${table} to ${given.role}`;
          assert.deepEqual(await found(), [{
            id: "P001",
            level: "error",
            what: `this process may not ${right} ${table}, which a relay needs`,
            hint: `Grant it: ${grant}`,
          }]);
          await given.say(grant);
        }
      }
      await given.say(`revoke usage on schema ${given.schema} from ${given.role}`);
      const [closed, ...more] = await found();
      assert.deepEqual([closed?.what, more], [
        `this process may not use the schema ${given.schema}, which a relay needs`,
        [],
      ]);
      await given.say(closed!.hint.replace("Grant it: ", ""));
      assert.deepEqual(await found(), []);
    });

    it("a relay logs missing write privileges once and is unready until granted", async () => {
      await using given = await Given.migrated(url);
      await given.granted({ ...needed, deliveries: ["select"], history: ["select"] });
      const logs = await recordLogs();
      await using outbox = given.asRole();
      // This process is at most a producer.
      assert.equal((await ready(outbox))[0], 200);
      await using relay = await startRelay(outbox);
      const [status, text] = await ready(outbox);
      assert.equal(status, 503);
      assert.match(text, /this process may not update and delete deliveries; nor insert and delete history/);
      await ready(outbox);
      const said = () => logs.lines("error", "relay").filter((line) => line.includes("may not"));
      assert.deepEqual(said(), [
        "this process may not update and delete deliveries, which a relay needs. " +
        `Grant it: grant update, delete on ${given.schema}.deliveries to ${given.role}`,
        "this process may not insert and delete history, which a relay needs. " +
        `Grant it: grant insert, delete on ${given.schema}.history to ${given.role}`,
      ]);
      await given.granted(needed);
      await waitFor(async () => (await ready(outbox))[0] === 200, { what: "the relay's next claim to make it ready" });
      await relay.stop();
    });

    it("a role whose transactions are read-only may not write", async () => {
      await using given = await Given.migrated(url);
      await given.granted(needed);
      await given.say(`alter role ${given.role} set default_transaction_read_only = on`);
      await using outbox = given.asRole();
      const [finding] = await checkOutbox(outbox);
      assert.equal(finding?.what, "this process may not write: its transactions are read-only, which a relay needs");
      assert.match(finding!.hint, new RegExp(`alter role ${given.role} set default_transaction_read_only = off`));
    });

    it("ordered receivers' privileges are checked and sufficient", async () => {
      await using given = await Given.migrated(url);
      await given.granted(needed);
      const ran: number[] = [];
      await using outbox = given.asRole(ran, true);
      const findings = await checkOutbox(outbox);
      assert.deepEqual(findings.map(({ what }) => what), [
        "this process may not select, insert and update ordered_turns, which a relay needs",
      ]);
      await given.say(findings[0]!.hint.replace("Grant it: ", ""));
      assert.deepEqual(
        await backendOf(outbox.storage).missingPrivileges({ prunes: true, ordered: true }),
        [],
      );
      await using owner = given.asOwner();
      await owner.transaction((tx) => fire(tx, Placed({ n: 1 })));
      assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
      assert.deepEqual(ran, [1]);
    });

    it("prune privileges are not required when pruning is off", async () => {
      await using given = await Given.migrated(url);
      await given.granted({ ...needed, events: ["select"] });
      await using outbox = given.asRole();
      assert.deepEqual(
        await backendOf(outbox.storage).missingPrivileges({ prunes: false, ordered: false }),
        [],
      );
      assert.deepEqual(
        (await backendOf(outbox.storage).missingPrivileges({ prunes: true, ordered: false })).map((
          { what },
        ) => what),
        ["update and delete events"],
      );
    });

    it("check names a missing select on declarations when pruning is off", async () => {
      await using given = await Given.migrated(url);
      await given.granted(needed);
      await given.say(`revoke select on ${given.schema}.declarations from ${given.role}`);
      await using pruning = given.asRole();
      await using outbox = createOutbox({
        storage: pruning.storage,
        receivers: [receiver(Placed, "note", () => {})],
        settings: { prune: false },
      });
      assert.deepEqual((await checkOutbox(outbox)).map(({ what }) => what), [
        "this process may not select declarations, which a relay needs",
      ]);
    });

    it("a role that may not prune the rows of targets prunes events, and is told once what to grant", async () => {
      await using given = await Given.migrated(url);
      await given.granted(needed);
      const logs = await recordLogs();
      await using owner = given.asOwner();
      await using outbox = given.asRole();
      for (const n of [1, 2]) {
        await owner.transaction((tx) => fire(tx, Placed({ n })));
        await deliverPending(owner);
        assert.equal((await pruneEvents(outbox)).events, 1);
      }
      assert.deepEqual(logs.lines("warning").filter((line) => line.includes("targets")), [
        "could not prune the limits and pauses of targets; grant select, update and delete on receiver_limits, and " +
        "select and delete on pauses",
      ]);
    });

    it("the grants that the warning names suffice to prune the rows of targets", async () => {
      await using given = await Given.migrated(url);
      await given.granted({ ...needed, receiver_limits: ["select", "update", "delete"], pauses: ["select", "delete"] });
      await using outbox = given.asRole();
      await assert.doesNotReject(backendOf(outbox.storage).queries(pruneQueries).pruneTargets());
    });

    it("the documented privileges suffice for firing", async () => {
      await using given = await Given.migrated(url);
      await given.granted({
        events: ["select", "insert"],
        deliveries: ["insert"],
        receivers: ["select", "insert", "update", "delete"],
      });
      const logs = await recordLogs();
      await using outbox = given.asRole();
      await outbox.transaction((tx) => fire(tx, Placed({ n: 1 })));
      await outbox.transaction((tx) => fire(tx, Kept(null), { dedupeKey: "two" }));
      await outbox.close();
      assert.ok(!logs.everything.includes("42501"), logs.everything);
      await using owner = given.asOwner();
      assert.deepEqual(await deliverPending(owner), { succeeded: 1 });
      assert.equal((await backendOf(owner.storage).findEvents({})).length, 2);
    });
  });
}
