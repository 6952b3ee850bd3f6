import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  consumer,
  createOutbox,
  deliverPending,
  event,
  fire,
  handle,
  receiveMessage,
  receiver,
  retryParked,
} from "../../../mod.ts";
import { message, OrderPlaced } from "../../suite/consuming/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { drivers, GivenSchema } from "./given.ts";

const Happened = event("role.happened", { key: () => crypto.randomUUID() });

/** Creates a role that can write notes but no outbox table. */
async function lesserRole(given: GivenSchema): Promise<string> {
  const role = `tenant_${crypto.randomUUID().replaceAll("-", "")}`;
  await given.query(`create role ${role}; grant usage on schema ${given.place.schema} to ${role};
    grant insert on ${given.table("notes")} to ${role}`);
  return role;
}

/** A receiver that writes a note under the role, and then takes its time. */
function under(given: GivenSchema, role: string, ms: number) {
  return async (_: unknown, ctx: { transaction(): Promise<{ readonly client: unknown }> }): Promise<void> => {
    const { client } = await ctx.transaction();
    await given.say(client, `set local role ${role}`);
    await given.note(client, "done");
    await takeTime(ms);
  };
}

async function dropped(given: GivenSchema, role: string): Promise<void> {
  await given.query(`drop owned by ${role}; drop role ${role}`);
}

for (const { version, url } of postgresUrls()) {
  for (const driver of drivers) {
    describe(`work under a less privileged role, Postgres ${version} with ${driver}`, () => {
      it("records success under the original role on every path", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        const role = await lesserRole(given);
        const receivers = [
          receiver(Happened, "quick", under(given, role, 0)),
          receiver(Happened, "slow", under(given, role, 150)), // the moment of its success is written once more
          receiver(Happened, "ordered", under(given, role, 0), { ordered: true }),
        ];
        const outbox = createOutbox({ storage: given.storage, receivers });
        await outbox.transaction((tx) => fire(tx, Happened({})));
        assert.deepEqual(await deliverPending(outbox), { succeeded: 3 });
        assert.equal((await given.notes()).length, 3);
        await dropped(given, role);
      });

      it("runs deferred work under the less privileged role", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        const role = await lesserRole(given);
        const { schema } = given.place;
        await given.query(`create table ${schema}.seen (by text); grant insert on ${schema}.seen to ${role};
          create function ${schema}.see() returns trigger language plpgsql as
            $$ begin insert into ${schema}.seen values (current_user); return null; end $$;
          create constraint trigger see after insert on ${given.table("notes")} deferrable initially deferred
            for each row execute function ${schema}.see()`);
        const receivers = [
          receiver(Happened, "quick", under(given, role, 0)),
          receiver(Happened, "slow", under(given, role, 150)),
          receiver(Happened, "ordered", under(given, role, 0), { ordered: true }),
        ];
        const outbox = createOutbox({ storage: given.storage, receivers });
        await outbox.transaction((tx) => fire(tx, Happened({})));
        assert.deepEqual(await deliverPending(outbox), { succeeded: 3 });
        assert.deepEqual((await given.query(`select by from ${schema}.seen`)).map(({ by }) => by), [role, role, role]);
        await dropped(given, role);
      });

      it("records a retried message under the original role", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        const role = await lesserRole(given);
        let fails = true;
        const billing = consumer("billing", {
          storage: given.storage,
          retry: { backoff: { base: { milliseconds: 1 } } },
          handlers: {
            "order.placed": handle(OrderPlaced, async (_, { client }) => {
              await given.say(client, `set local role ${role}`);
              await given.note(client, "done");
              if (fails) throw new Error("no luck");
            }),
          },
        });
        assert.equal(await receiveMessage(billing, message()), "parked");
        fails = false;
        let outcomes: string[] = [];
        await waitFor(async () => (outcomes = await retryParked(billing)).length > 0, { what: "its turn" });
        assert.deepEqual(outcomes, ["processed"]);
        await dropped(given, role);
      });

      it("a transaction that was made read-only still records the success", async () => {
        await using given = await GivenSchema.migrated(url, driver);
        const look = receiver(Happened, "look", async (_, ctx) => {
          await given.say((await ctx.transaction()).client, "set transaction read only");
          await takeTime(150);
        });
        const outbox = createOutbox({ storage: given.storage, receivers: [look] });
        await outbox.transaction((tx) => fire(tx, Happened({})));
        assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
      });
    });
  }
}
