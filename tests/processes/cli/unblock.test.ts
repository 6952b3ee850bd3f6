import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fireAll } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import bind, { Stepped } from "../../support/cli/apps/ordered.ts";
import { app, commandHost, relay } from "../../support/cli/command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const places = { libSQL: () => Promise.resolve(temporaryFile()), Postgres: freshDatabase };

for (const [name, open] of Object.entries(places)) {
  describe(`owed unblock on ${name}`, () => {
    it("shows a blocked key, unblocks it after confirmation and rejects invalid requests", async () => {
      await using place = await open();
      const { storage } = await openStorage(place.url);
      await storage.migrate();
      await using outbox = bind(storage);
      await outbox.transaction((tx) => fireAll(tx, [1, 2, 3].map((n) => Stepped({ key: "a key", n }))));
      const env = { DATABASE_URL: place.url };
      await using host = commandHost(env);
      const command = (first: string, ...args: string[]) => host.relay([first, app("ordered"), ...args]);
      const succeeded = async () =>
        (await backendOf(storage).findDeliveries({ receiverKey: "walk" })).filter(({ status }) =>
          status === "succeeded"
        ).length;
      await command("run", "--once");
      const status = JSON.parse((await command("status")).stdout);
      assert.equal(status.blockedKeys, 1);
      const walk = status.receivers.find(({ receiverKey }: { receiverKey: string }) => receiverKey === "walk");
      assert.deepEqual([walk.blockedKeys, walk.firstBlockedKeys, walk.dead, walk.owed], [1, ["a key"], 1, 2]);

      const dry = await command("unblock", "walk", "a key", "--dry-run");
      assert.deepEqual(JSON.parse(dry.stdout), { passed: 1, dryRun: true });
      const asked = await relay(["unblock", app("ordered"), "walk", "a key"], { env, input: "" });
      assert.notEqual(asked.code, 0);
      assert.match(asked.stderr, /--yes/);
      assert.equal(await succeeded(), 0);
      const done = await command("unblock", "walk", "a key", "--yes");
      assert.deepEqual([done.code, JSON.parse(done.stdout)], [0, { passed: 1, dryRun: false }]);
      await command("run", "--once");
      assert.equal(await succeeded(), 2);
      assert.equal(JSON.parse((await command("status")).stdout).blockedKeys, 0);

      const again = await command("unblock", "walk", "a key", "--yes");
      assert.deepEqual([again.code, JSON.parse(again.stdout).passed], [0, 0]);
      assert.match(again.stderr, /key a key of walk is not blocked/);

      const builtIn = await relay(["unblock", "walk", "--yes", "--", "-1"], { env, entry: app("ordered_entry") });
      assert.match(builtIn.stderr, /key -1 of walk is not blocked/);

      const likeCommand = await relay(["unblock", "status", "a key", "--yes"], { env, entry: app("ordered_entry") });
      assert.match(likeCommand.stderr, /Cannot unblock a key of receiver "status"/);

      const plain = await command("unblock", "plain", "a key", "--yes");
      assert.equal(plain.code, 2);
      assert.match(plain.stderr, /receiver "plain": it is not ordered/);
      const nobody = await command("unblock", "nobody", "a key", "--yes");
      assert.equal(nobody.code, 2);
      assert.match(nobody.stderr, /"nobody"/);
      assert.equal((await command("unblock", "walk")).code, 2);
    });
  });
}
