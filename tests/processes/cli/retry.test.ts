import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { deliverPending, fireAll } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { drawn } from "../../suite/outbox/clocked.ts";
import bind, { Placed } from "../../support/cli/apps/customers.ts";
import { app, commandHost } from "../../support/cli/command.ts";
import { places } from "../../support/cli/shop.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

for (const [name, open] of Object.entries(places)) {
  describe(`commands for one target on ${name}`, () => {
    it("cause no warning of an undefined filter or unqueued client when the target is left out", async () => {
      await using place = await open();
      const { storage } = await openStorage(place.url);
      await storage.migrate();
      await using outbox = bind(storage);
      const [eventId] = await outbox.transaction((tx) => fireAll(tx, [Placed({ n: 1 })]));
      await using host = commandHost({ DATABASE_URL: place.url, OWED_LOG: "warning" });
      const lines = [
        "cancel --receiver hooks --reason test --yes",
        "replay --status cancelled --yes",
        `replay ${eventId} --yes`,
        "retry --yes",
        "requeue --yes",
        "backfill --receiver hooks --yes",
        "pause --receiver hooks",
        "resume --receiver hooks",
      ];
      for (const line of lines) {
        const { code, stderr } = await host.relay(line.split(" ").toSpliced(1, 0, app("customers")));
        assert.equal(code, 0, stderr);
        assert.doesNotMatch(stderr, /is undefined|queuedClient/, line);
      }
    });

    it("retry, cancel and replay its deliveries, and no others", async () => {
      await using place = await open();
      const { storage } = await openStorage(place.url);
      await storage.migrate();
      await using outbox = bind(storage);
      await using host = commandHost({ DATABASE_URL: place.url });
      const run = (line: string) => host.relay(line.split(" ").toSpliced(1, 0, app("customers")));
      const json = async (line: string) => {
        const { stdout, stderr } = await run(line);
        assert.ok(stdout, stderr);
        return JSON.parse(stdout);
      };
      const [eventId] = await outbox.transaction((tx) => fireAll(tx, [Placed({ n: 1 }), Placed({ n: 2 })]));
      // Jitter could otherwise make a retry due before the commands run.
      await drawn(0.999, () => deliverPending(outbox));
      const rows = await backendOf(storage).findDeliveries({ eventId: eventId! });
      const ids = rows.map(({ id }) => `--delivery-id ${id}`).join(" ");

      assert.equal((await json("failed --target acme")).count, 2);
      assert.equal((await json("failed --target bolt")).count, 0);
      assert.deepEqual(await json(`retry ${ids} --dry-run`), {
        retried: 1,
        dryRun: true,
        skipped: { succeeded: 1, notWaiting: 1 },
      });
      for (const line of ["retry", "retry --receiver reminder --include-scheduled"]) {
        assert.match((await run(line)).stderr, /pass --yes to confirm/);
      }
      assert.match((await run("retry --receiver reminder")).stderr, /only with --include-scheduled/);
      assert.equal((await json("retry --receiver reminder --include-scheduled --dry-run")).retried, 2);
      assert.match((await run("retry --receiver hoks")).stderr, /did you mean "hooks"/i);

      await run("pause --receiver hooks --target acme");
      const { stdout, stderr } = await run("retry --receiver hooks --target acme --rate 100");
      assert.deepEqual(JSON.parse(stdout), { retried: 2, dryRun: false });
      assert.match(stderr, /paused deliveries wait for "owed resume (\S+ )?--receiver hooks --target acme": /);
      await run("resume --receiver hooks --target acme");
      assert.deepEqual(await deliverPending(outbox), { dead: 2 });
      assert.equal((await json("dead --target acme")).count, 2);
      assert.equal((await run("dead --target bolt --ids")).stdout, "");

      assert.equal((await json("requeue --receiver hooks --target acme")).requeued, 2);
      assert.equal((await json("cancel --receiver hooks --target acme --reason closed --yes")).cancelled, 2);
      assert.deepEqual(await json("replay --status cancelled --receiver hooks --target acme --yes"), {
        reopened: 2,
        added: 0,
        dryRun: false,
      });
      assert.deepEqual(await json(`replay ${ids} --dry-run`), {
        reopened: 1,
        added: 0,
        dryRun: true,
        skipped: { pending: 2 },
      });
      assert.deepEqual(await json(`replay ${eventId} --target bolt --yes`), { reopened: 1, added: 0, dryRun: false });
      assert.equal((await run(`replay ${eventId} --status cancelled --yes`)).code, 2);
      assert.equal((await run("replay --target acme --yes")).code, 2);
    });
  });
}
