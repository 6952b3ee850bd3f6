import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { cancelDeliveries, fireAll } from "../../mod.ts";
import { openStorage } from "../../src/cli/open_storage.ts";
import { exitOf, kinds } from "../processes/e2e/deployment.ts";
import { freshDatabase, temporaryFile } from "../support/databases.ts";
import { type StartedProcess, startRelayProcess } from "../support/processes.ts";
import { waitFor } from "../support/wait_for.ts";
import { CONCURRENCY, outbox as bind, Reminded } from "./cancellation_app.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../src/operations/monitor/queries.ts";

const reminders = (from: number, count: number) => Array.from({ length: count }, (_, n) => Reminded({ n: from + n }));

/** The delivery id and event number of each attempt that has started. */
function startsOf(relays: readonly StartedProcess[]): { id: string; n: number }[] {
  const lines = relays.flatMap(({ stdout }) => stdout.filter((line) => line.startsWith("started")));
  return lines.map((line) => line.split(" ")).map(([, id, n]) => ({ id: id!, n: Number(n) }));
}

describe("a cancellation across relay processes", () => {
  for (const kind of kinds) {
    it(`${kind}: lets running attempts finish, and no other start`, async () => {
      await using stack = new AsyncDisposableStack();
      const { url } = stack.use(kind === "Postgres" ? await freshDatabase() : temporaryFile());
      const folder = stack.adopt(
        mkdtempSync(join(tmpdir(), "owed-gate-")),
        (path) => rmSync(path, { recursive: true }),
      );
      const gate = join(folder, "open");
      const { storage } = await openStorage(url);
      const outbox = stack.use(bind(backendOf(storage)));
      await storage.migrate();
      const app = new URL("cancellation_app.ts", import.meta.url).pathname;
      const args = [app, "--no-http", "--concurrency", `${CONCURRENCY}`];
      const relays: StartedProcess[] = [];
      for (const _ of [1, 2]) {
        relays.push(stack.use(await startRelayProcess({ args, env: { DATABASE_URL: url, PROOF_GATE: gate } })));
      }
      const hasDrained = async () => (await backendOf(storage).queries(monitorQueries).health()).owed === 0;
      await outbox.transaction((tx) => fireAll(tx, reminders(-200, 200)));
      await waitFor(hasDrained, { what: "the quick deliveries" });

      const eventIds = (await outbox.transaction((tx) => fireAll(tx, reminders(0, 40)))).map((id) => id!);
      await waitFor(() => startsOf(relays).length === 2 * CONCURRENCY, { what: "every slot to be taken" });
      const started = startsOf(relays);
      const result = await outbox.transaction((tx) => cancelDeliveries(tx, { eventIds, reason: "activated" }));
      assert.deepEqual(result, { cancelled: 80 });
      writeFileSync(gate, "");
      await waitFor(hasDrained, { what: "the running attempts" });
      for (const relay of relays) relay.kill("SIGTERM");
      for (const relay of relays) assert.equal((await exitOf(relay)).code, 0);

      assert.deepEqual(startsOf(relays), started);
      for (const { id, eventId, status, attempts } of await backendOf(storage).findDeliveries({})) {
        if (!eventIds.includes(eventId)) continue;
        const n = started.find((start) => start.id === id)?.n;
        const expected = n === undefined ? ["cancelled", 0] : [n % 2 === 0 ? "succeeded" : "cancelled", 1];
        assert.deepEqual([status, attempts], expected, `Delivery ${id}`);
      }
    });
  }
});
