import { after, describe, it } from "node:test";
import { deliveryRaces } from "./races/deliveries.ts";
import { Interleaver } from "./races/interleave.ts";
import { messageRaces } from "./races/messages.ts";
import { recordRaces } from "./races/records.ts";

// What is one statement on Postgres takes several on MySQL, so a rival can come between any two of them.
describe("competing calls on MySQL agree on the outcome at every interleaving", () => {
  let opening: Promise<Interleaver> | undefined;
  after(async () => await (await opening)?.[Symbol.asyncDispose]());

  for (const [title, race] of Object.entries({ ...deliveryRaces, ...messageRaces, ...recordRaces })) {
    it(title, async () => await (await (opening ??= Interleaver.open())).explore(race));
  }
});
