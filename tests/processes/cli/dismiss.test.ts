import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { deadDeliveries, deliverPending, fireAll } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import bind, { Stepped } from "../../support/cli/apps/ordered.ts";
import { app, commandHost, relay } from "../../support/cli/command.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const places = { libSQL: () => Promise.resolve(temporaryFile()), Postgres: freshDatabase };

for (const [name, open] of Object.entries(places)) {
  describe(`owed dismiss on ${name}`, () => {
    it("dismisses an error group, and replay restores only that group", async () => {
      await using place = await open();
      const { storage } = await openStorage(place.url);
      await storage.migrate();
      await using outbox = bind(storage);
      await fireAll(outbox, ["a", "b"].flatMap((key) => [1, 2].map((n) => Stepped({ key, n }))));
      await deliverPending(outbox);
      const { fingerprint, example } = (await deadDeliveries(outbox))[0]!;
      const env = { DATABASE_URL: place.url };
      await using host = commandHost(env);
      const result = async (...args: string[]) => JSON.parse((await host.relay(args)).stdout);
      const statuses = async () =>
        (await backendOf(storage).findDeliveries({ receiverKey: "walk" })).map(({ status }) => status);
      const reason = ["--reason", "not needed"];
      const group = ["--fingerprint", fingerprint];

      const { id: lastId } = (await backendOf(storage).findDeliveries({ receiverKey: "walk" })).at(-1)!;
      assert.equal((await result("cancel", "--delivery-id", lastId, ...reason, "--yes")).cancelled, 1);
      assert.deepEqual(await result("dismiss", ...group, ...reason, "--dry-run"), { dismissed: 2, dryRun: true });
      for (
        const [args, message] of [
          [["dismiss", ...group, ...reason], /pass --yes/],
          [["dismiss", ...group, "--yes"], /--reason/],
          [["dismiss", ...reason, "--yes"], /dismiss requires --fingerprint/],
          [["replay", app("ordered"), example.eventId, ...group, "--yes"], /select those with --status/],
        ] as const
      ) {
        const refused = await relay([...args], { env, input: "" });
        assert.match(refused.stderr, message);
        assert.equal(refused.code, 2);
      }
      assert.deepEqual(await statuses(), ["dead", "pending", "dead", "cancelled"]);

      assert.deepEqual(await result("dismiss", ...group, ...reason, "--yes"), { dismissed: 2, dryRun: false });
      assert.deepEqual(await statuses(), ["cancelled", "pending", "cancelled", "cancelled"]);
      const restore = ["replay", app("ordered"), "--status", "cancelled", ...group, "--yes"];
      assert.equal((await result(...restore, "--since", "2999-01-01")).reopened, 0);
      assert.equal((await result(...restore, "--since", "1h")).reopened, 2);
      assert.deepEqual(await statuses(), ["pending", "pending", "pending", "cancelled"]);
    });
  });
}
