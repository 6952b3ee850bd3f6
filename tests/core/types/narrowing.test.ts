// Checked by `deno check`: each `@ts-expect-error` fails when the line below it compiles.
import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import type { Sql } from "postgres3";
import { z } from "zod";
import { anyEvent, event, isPayloadOf, type Json, receiver } from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { fired, opened } from "../testing/given.ts";

const Closed = event<{ id: number }>("account.closed");
const Reopened = event<{ id: number }>("account.reopened");
const Renamed = event<{ id: number; name: string }>("account.renamed");

it("isPayloadOf tells apart events with the same fields, in every kind of callback", async () => {
  const seen: string[] = [];
  await using outbox = opened([
    receiver([Closed, Reopened, Renamed], "list", (account, ctx) => {
      // @ts-expect-error not narrowed yet
      void account.name;
      if (isPayloadOf(Closed, account, ctx)) {
        // @ts-expect-error a field of another event
        void account.name;
        seen.push(`closed ${account.id}`);
      } else if (isPayloadOf(Reopened, account, ctx)) seen.push(`reopened ${account.id}`);
      else if (isPayloadOf(Renamed, account, ctx)) {
        void ((
          sql: Sql,
        ) => [sql`insert into names ${sql(account)}`, sql.json(account), Renamed(account), account satisfies Json]);
        seen.push(`renamed ${account.name}`);
      }
    }),
    receiver(
      anyEvent,
      "any",
      (payload, ctx) => isPayloadOf(Renamed, payload, ctx) && seen.push(`any ${payload.name}`),
      {
        mode: "inline",
      },
    ),
    receiver([Closed, Renamed], "batch", (accounts, { deliveries }) => {
      for (const [index, delivery] of deliveries.entries()) {
        const account = accounts[index];
        if (isPayloadOf(Renamed, account, delivery)) seen.push(`batch ${account.name}`);
      }
    }, { batch: {} }),
    receiver([Closed, Renamed], "fan", (_, { target }) => seen.push(`target ${target}`), {
      targets: (account, ctx) => isPayloadOf(Renamed, account, ctx) ? [account.name] : [],
    }),
  ]);
  await fired(outbox, Closed({ id: 1 }), Reopened({ id: 2 }), Renamed({ id: 3, name: "Ann" }));
  await drainOutbox(outbox);
  assert.deepEqual(seen.sort(), ["any Ann", "batch Ann", "closed 1", "renamed Ann", "reopened 2", "target Ann"]);
});

it("isPayloadOf matches an upgraded payload, and refuses the older declaration", async () => {
  const Current = event("account.renamed", {
    version: 2,
    schema: z.object({ names: z.string().transform((names) => names.split(" ")) }),
    upgrade: (old) => ({ names: Object(old).name }),
  });
  const seen: string[] = [];
  const client = createClient({ url: ":memory:" });
  await using before = opened([receiver(Renamed, "names", () => {})], { client });
  await fired(before, Renamed({ id: 1, name: "Ann Lee" }));
  await using after = opened([receiver([Closed, Current], "names", (account, ctx) => {
    assert.throws(() => isPayloadOf(Renamed, account, ctx), /another declaration of "account.renamed"/);
    if (isPayloadOf(Current, account, ctx)) seen.push(...account.names);
  })], { client });
  assert.deepEqual(await drainOutbox(after), { succeeded: 1 });
  assert.deepEqual(seen, ["Ann", "Lee"]);
});

it("isPayloadOf accepts a hand-written context, and explains wrong arguments", () => {
  const ctx = { eventName: "account.closed", receiverKey: "test" };
  assert.deepEqual([isPayloadOf(Closed, {}, ctx), isPayloadOf(Reopened, {}, ctx)], [true, false]);
  // @ts-expect-error a name instead of an event
  assert.throws(() => isPayloadOf("account.closed", {}, ctx), /must be made by event\(\)/);
  // @ts-expect-error a batch's context
  assert.throws(() => isPayloadOf(Closed, {}, { receiverKey: "test" }), /one of ctx\.deliveries/);
});
