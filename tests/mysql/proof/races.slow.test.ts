import { after, describe, it } from "node:test";
import { deliveryRaces } from "../../proof/races/deliveries.ts";
import { Interleaver } from "../../proof/races/interleave.ts";
import { messageRaces } from "../../proof/races/messages.ts";
import { recordRaces } from "../../proof/races/records.ts";

// What is one statement on Postgres takes several on MySQL, so a rival can come between any two of them.
describe("competing calls on MySQL agree on the outcome at every interleaving", () => {
  let opening: Promise<Interleaver> | undefined;
  after(async () => await (await opening)?.[Symbol.asyncDispose]());

  for (const [title, race] of Object.entries({ ...deliveryRaces, ...messageRaces, ...recordRaces })) {
    it(title, async () => await (await (opening ??= Interleaver.open())).explore(race));
  }
});
