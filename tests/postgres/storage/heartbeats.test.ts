import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres";
import { checkOutbox, createOutbox, fire } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { onOrder, order } from "../../suite/outbox/samples.ts";
import { freshSchema, postgresUrlsOfOtherDrivers } from "../../support/databases.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";

for (const { version, url } of postgresUrlsOfOtherDrivers()) {
  it(`relays write heartbeats, and deliver without the privilege to (Postgres ${version})`, async () => {
    const logs = await recordLogs();
    await using stack = new AsyncDisposableStack();
    const { sql, schema } = stack.use(await freshSchema(url));
    const owner = stack.use(createOutbox({ storage: postgresStorage(sql, { schema }), receivers: [] }));
    await owner.storage.migrate();
    const roles = `${schema}_relay, ${schema}_producer`;
    await sql.unsafe(`${backendOf(owner.storage).rolesScript()} revoke all on ${schema}.heartbeats from ${roles}`);
    stack.defer(async () => void await sql.unsafe(`drop owned by ${roles}; drop role ${roles}`));
    const client = stack.adopt(postgres(url, { connection: { role: `${schema}_relay` } }), (one) => one.end());
    let delivered = 0;
    const receivers = [onOrder("mail", () => void delivered++)];
    const restricted = stack.use(createOutbox({ storage: postgresStorage(client, { schema }), receivers }));

    const relays = [stack.use(await startRelay(owner)), stack.use(await startRelay(restricted))];
    const count = async () => (await backendOf(owner.storage).queries(heartbeatQueries).read())!.length;
    await waitFor(async () => /could not write a heartbeat .*42501/.test(logs.everything) && await count() === 1, {
      what: "both relays to try a heartbeat",
    });
    await restricted.transaction((tx) => fire(tx, order()));
    await waitFor(() => delivered === 1, { what: "the delivery" });
    assert.deepEqual((await checkOutbox(restricted)).filter(({ id }) => /^[PSW]/.test(id)), []);
    for (const relay of relays) await relay.stop();
    await waitFor(async () => await count() === 0, { what: "the heartbeat's removal" });
  });
}
