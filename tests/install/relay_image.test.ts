/** Follows the commands in the header of the root Dockerfile. Docker is a stand-in. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import postgres from "postgres3";
import { placeOrder } from "../../examples/shop/orders.ts";
import { outbox as shop } from "../../examples/shop/outbox.ts";
import { createTables } from "../../examples/shop/schema.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { shellWord } from "../../src/util/command_line.ts";
import { freshDatabase } from "../support/databases.ts";
import { freePort } from "../support/free_port.ts";
import { readText } from "../support/source_files.ts";
import { waitFor } from "../support/wait_for.ts";
import { buildImage, type Image } from "./dockerfile.ts";
import { freshClone, run } from "./project.ts";
import { Terminal, timeoutMs } from "./terminal.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

const header = readText("Dockerfile");
const [, RELAY] = /^# +docker build -t owed-relay --build-arg RELAY=(\S+) \.$/m.exec(header)!;
const [migrate, deliver] = [...header.matchAll(/^# +docker run .* owed-relay (.*)$/gm)].map(([, args]) => args!);

describe("the root Dockerfile", () => {
  let image: Image;
  before(async () => image = await buildImage(await freshClone(), "Dockerfile", { RELAY: RELAY! }), {
    timeout: timeoutMs,
  });
  const container = (env: Record<string, string | number>) => new Terminal(image.cwd).with({ ...image.env, ...env });
  const command = (args: string) => image.command(args.split(" ")).map(shellWord).join(" ");

  it("has the tested version of Deno", async () => {
    const [version] = /\d+\.\d+\.\d+/.exec(await run(image.cwd, "deno", "--version"))!;
    assert.ok(readText("Dockerfile").includes(`ARG DENO_VERSION=${version}\n`));
  });

  it("migrates, delivers an order, answers probes and stops", async () => {
    await using database = await freshDatabase();
    const port = await freePort();
    const terminal = container({ DATABASE_URL: database.url, OWED_PORT: port });
    assert.match(await terminal.run(command(migrate!)), /^Applied migration 1 /);
    await using outbox = shop(postgresStorage(database.url), { mailer: { send: () => Promise.resolve() } });
    await createTables(outbox);
    await using relay = terminal.start(command(deliver!));
    await relay.line(`http://0.0.0.0:${port}`);

    const order = { orderId: "1", customer: "ada@example.com", sku: "lamp", quantity: 1, cents: 4900 };
    const eventId = (await outbox.transaction((tx) => placeOrder(tx, order)))!;
    const audit = async () =>
      (await backendOf(outbox.storage).findDeliveries({ eventId, receiverKey: "audit.trail" }))[0]!;
    await waitFor(async () => (await audit()).status === "succeeded", { what: "the audit trail" });
    assert.equal((await fetch(`http://127.0.0.1:${port}/livez`, { method: "HEAD" })).status, 200);
    await relay.stop();
  });

  it("refuses to start without a database, or on another application's", async () => {
    await assert.rejects(container({ DATABASE_URL: "" }).run(command(migrate!)), /DATABASE_URL: is required/);
    await using database = await freshDatabase();
    const sql = postgres(database.url);
    await sql`create table customers (id integer)`.finally(() => sql.end());
    await assert.rejects(container({ DATABASE_URL: database.url }).run(command(migrate!)), /not the shop's/);
  });
});
