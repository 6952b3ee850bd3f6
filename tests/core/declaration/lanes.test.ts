import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, event, type Lanes, receiver } from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";

const Placed = event<null>("orders.placed");
const build = (lanes: unknown) =>
  createOutbox({
    storage: libsqlStorage(() => createClient({ url: ":memory:" })),
    receivers: [receiver(Placed, "mail", () => {}, { lane: "mail" })],
    lanes: lanes as Lanes,
  });

it("declared lanes and the default lane can be fair", () => {
  build({ mail: { order: "fair" }, default: { order: "oldest" } });
  build({ mail: {} });
  build({});
});

it("rejects an unknown lane, order or option", () => {
  const refused: [unknown, RegExp][] = [
    [
      { mial: { order: "fair" } },
      /lane "mial": no listed receiver declares it\. Use one of these lanes: default, mail$/,
    ],
    [{ mail: { order: "fare" } }, /lane "mail": order must be "oldest" or "fair", got string$/],
    [{ mail: { odrer: "fair" } }, /lane "mail".*odrer/],
    [{ mail: "fair" }, /lane "mail": expected an object such as \{ order: "fair" \}, got string$/],
    [{ "": { order: "fair" } }, /name of a lane/],
    [["mail"], /lanes is an object of lanes by name/],
    [null, /lanes is an object of lanes by name/],
  ];
  for (const [lanes, said] of refused) assert.throws(() => build(lanes), said);
});
