import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { retryNow } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { readState } from "../../proof/database_state.ts";
import { ledgerOf } from "../../proof/app.ts";
import { checkInvariants, formatViolations } from "../../proof/checker.ts";
import { directSqlOf, tablesOf } from "../../proof/ledger.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { type Runtime, startProcess, startRelayProcess, thisRuntime } from "../../support/processes.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { execute } from "./app.ts";
import { GONE, outbox as bind, type Release } from "./deploying_app.ts";
import { exitOf, kinds } from "./deployment.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const app = new URL("./deploying_app.ts", import.meta.url);
// Each release under a runtime of its own.
const runtimes: Record<Release, Runtime> = { old: thisRuntime, new: thisRuntime === "deno" ? "bun" : "deno" };

for (const kind of kinds) {
  describe(`a rolling deploy on ${kind}`, () => {
    it("old and new releases each run their own receivers without loss or orphans", async () => {
      await using database = kind === "Postgres" ? await freshDatabase() : temporaryFile();
      const { storage } = await openStorage(database.url);
      await storage.migrate();
      await ledgerOf(backendOf(storage)).create();
      await using outbox = bind(backendOf(storage), "new");
      const optionsOf = (release: Release) => ({
        runtime: runtimes[release],
        env: { DATABASE_URL: database.url, JOURNEY_RELEASE: release },
      });
      const startRelay = (release: Release) => startRelayProcess({ ...optionsOf(release), args: [app.pathname] });
      const statuses = async () => {
        const rows = await backendOf(storage).findDeliveries({});
        return new Set(rows.map(({ receiverKey, status }) => `${receiverKey} ${status}`));
      };
      const paid = (isOf: (key: string) => boolean) => async () =>
        (await backendOf(storage).findDeliveries({})).every(({ receiverKey, completedAt }) =>
          completedAt !== null || !isOf(receiverKey)
        );

      await using oldRelay = await startRelay("old");
      await using oldFirer = startProcess(app, optionsOf("old"));
      await oldFirer.line("fired 20");
      await using newRelay = await startRelay("new");
      await using newFirer = startProcess(app, optionsOf("new"));
      await newFirer.line("fired 20");
      // The last old producer outlives the old relay.
      oldRelay.kill("SIGTERM");
      assert.deepEqual(await exitOf(oldRelay), { code: 0, signal: null });
      const isLeft = async () => {
        const there = await statuses();
        return GONE.every((key) => there.has(`${key} pending`));
      };
      await waitFor(isLeft, { what: "something that only the old release can do", everyMs: 100 });
      for (const firer of [oldFirer, newFirer]) {
        firer.endInput();
        assert.deepEqual(await exitOf(firer), { code: 0, signal: null }, firer.stderr.join("\n"));
      }
      // The old relay deferred the new-version events it claimed by 30 seconds.
      const isDone = async () => {
        await retryNow(outbox, { includeScheduled: true });
        return await paid((key) => !GONE.includes(key))();
      };
      await waitFor(isDone, { what: "the new release to do what it can", everyMs: 100 });
      const ended = [...await statuses()].filter((one) => !/ (succeeded|pending)$/.test(one));
      assert.deepEqual(ended, [], "What the new release does not know waits for the old one");

      await using drain = await startRelay("old");
      await waitFor(paid(() => true), { what: "the old release to do the rest", everyMs: 100 });
      for (const relay of [drain, newRelay]) {
        relay.kill("SIGTERM");
        assert.deepEqual(await exitOf(relay), { code: 0, signal: null });
      }
      const beside = directSqlOf({ storage: backendOf(storage), table: tablesOf(backendOf(storage)), execute });
      const account = await readState(outbox, beside, { leaseAndPollMs: HANG_LIMIT_MS + 50 });
      assert.deepEqual(formatViolations(checkInvariants(account, { transactional: ["stock"], longestWaitMs: 0 })), []);
      assert.deepEqual([...new Set(account.rows.map(({ status }) => status))], ["succeeded"]);
    });
  });
}
