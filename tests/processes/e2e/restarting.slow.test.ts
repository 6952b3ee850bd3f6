import assert from "node:assert/strict";
import { it } from "node:test";
import { fireAll } from "../../../mod.ts";
import { postgresUrls } from "../../support/databases.ts";
import { startPostgres } from "../../support/postgres_server.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { Work } from "./app.ts";
import { requireInvariants } from "./invariants.ts";
import { exitOf, openDeployment, runs } from "./deployment.ts";

it("two relays survive Postgres restarts under load without loss or duplication", async () => {
  await using server = await startPostgres(postgresUrls().at(-1)!.version);
  await using here = await openDeployment("Postgres", server.url);
  const env = { JOURNEY_TAKES_MS: "10", JOURNEY_LEASE_MS: "1500", JOURNEY_MAX_LAPSES: "20" };
  const began = performance.now();
  await using one = await here.relay({ env });
  await using two = await here.relay({ env });
  const relays = [one, two];

  const committed: number[] = [];
  const perhaps: number[] = [];
  let next = 0;
  let firing = true;
  const load = (async () => {
    while (firing) {
      const batch = Array.from({ length: 5 }, () => next++);
      try {
        await here.outbox.transaction((tx) => fireAll(tx, batch.map((n) => Work({ n }))));
        committed.push(...batch);
      } catch {
        // The server went down, so the commit outcome is unknown.
        perhaps.push(...batch);
        await takeTime(50);
      }
      await waitFor(() => runs(...relays).length > next || perhaps.length > 0, { what: "the relays to keep up" });
    }
  })();
  for (const how of ["immediate", "fast", "immediate"] as const) {
    const before = runs(...relays).length;
    await waitFor(() => runs(...relays).length > before + 30, { what: "work" });
    await server.stop(how);
    await server.start();
  }
  const before = runs(...relays).length;
  await waitFor(() => runs(...relays).length > before + 30, { what: "work after the last restart" });
  await waitFor(() => committed.length > 50, { what: "enough committed work" });
  firing = false;
  await load;
  for (const receiver of ["reserve", "mail"]) {
    // This process may still hold connections to the server before its restart.
    const isPaid = () =>
      here.rows(receiver).then((rows) => rows.every(({ status }) => status === "succeeded"), () => false);
    await waitFor(isPaid, { what: `${receiver} to be paid`, everyMs: 50 });
  }
  for (const relay of relays) {
    relay.kill("SIGTERM");
    assert.deepEqual(await exitOf(relay), { code: 0, signal: null });
    const seconds = (performance.now() - began) / 1000;
    // At most one log line per cause per second, although every running receiver lost its connection.
    const causes = Map.groupBy(
      relay.stderr.filter((line) => /could not|lost the connection|Cannot LISTEN|no longer holds/.test(line)),
      (line) => /could not.{0,12}|lost the connection|Cannot LISTEN|no longer holds/.exec(line)![0],
    );
    for (const [cause, lines] of causes) {
      assert.ok(lines.length <= seconds + 1, `${lines.length} lines in ${seconds} s: ${cause}`);
    }
    assert.deepEqual(relay.stderr.filter((line) => /unhandled|uncaught/i.test(line)), []);
  }
  await requireInvariants(here, committed, perhaps);
});
