/**
 * The `imports` of a Deno project also apply to the members of its workspace, and each name is a prefix too.
 * @module
 */
import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { type Files, writeFiles } from "../frameworks/application.ts";
import { freshDatabase } from "../support/databases.ts";
import { freePort } from "../support/free_port.ts";
import { readText } from "../support/source_files.ts";
import { aliasesOf, commandsOf } from "./guide.ts";
import { buildPackage, freshClone, workspace } from "./project.ts";
import { Terminal } from "./terminal.ts";

const clone = await freshClone();
await buildPackage(clone);

async function createProject(imports: Record<string, string>, files: Files = {}): Promise<Terminal> {
  const project = new Terminal(mkdtempSync(join(workspace, "project-")), aliasesOf("Deno"));
  writeFiles(project.cwd, {
    "deno.json": JSON.stringify({ workspace: ["./owed"], nodeModulesDir: "auto", imports }),
    "outbox.ts": readText("tests/install/app/outbox.ts"),
    ...files,
  });
  await project.run(commandsOf("Deno", clone));
  return project;
}

async function assertServesAndDelivers(project: Terminal): Promise<void> {
  await using database = await freshDatabase();
  const port = await freePort();
  await using relay = project.with({ DATABASE_URL: database.url, OWED_PORT: port })
    .start("deno run -A @owed/outbox/relay ./outbox.ts");
  await relay.line("delivered order 7");
  assert.match(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text(), /^owed_/m);
}

const SHARES_PEERS = `
  import assert from "node:assert/strict";
  import { Hono } from "@hono";
  import { configure } from "@logtape";
  import { trace } from "@opentelemetry";
  import { DatabaseSync } from "node:sqlite";
  import { createOutbox, deliverPending, event, fire, receiver } from "@owed/outbox";
  import { createHealthApp } from "@owed/outbox/http";
  import { openTelemetry } from "@owed/outbox/opentelemetry";
  import { sqliteStorage } from "@owed/outbox/sqlite";

  const logged = [];
  await configure({
    sinks: { own: ({ category }) => void logged.push(category[0]) },
    loggers: [{ category: [], sinks: ["own"] }],
  });
  const traced = [];
  const span = trace.wrapSpanContext({ traceId: "1".repeat(32), spanId: "1".repeat(16), traceFlags: 1 });
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan: (name) => (traced.push(name), span) }) });

  const Paid = event("orders.paid");
  const receivers = [receiver(Paid, "book", () => Promise.reject(new Error("refused")))];
  const storage = sqliteStorage(() => new DatabaseSync(":memory:"));
  await using outbox = createOutbox({ storage, receivers, ...openTelemetry() });
  await outbox.storage.migrate();
  await outbox.transaction((tx) => fire(tx, Paid({})));
  await deliverPending(outbox);
  assert.ok(logged.includes("owed"));
  assert.notEqual(traced.length, 0);
  assert.ok(createHealthApp(outbox) instanceof Hono);
  console.log("shared");`;

describe("a Deno project", { concurrency: 2 }, () => {
  it("that names owed's peers by their scopes runs the relay, and shares them", async () => {
    const project = await createProject({
      "@hono": "npm:hono@^4.7.0",
      "@logtape": "npm:@logtape/logtape@2",
      "@opentelemetry": "npm:@opentelemetry/api@1",
      "postgres": "npm:postgres@4",
    }, { "shares.js": SHARES_PEERS });
    await assertServesAndDelivers(project);
    assert.equal(await project.run("deno run -A shares.js"), "shared\n");
  });

  it("that gives the names of owed's dependencies to its own files runs the relay", async () => {
    const names = Object.keys(JSON.parse(readText("package.json")).dependencies);
    const imports = Object.fromEntries(names.map((name) => [name, "./own/mod.js"]));
    const scopes = Object.fromEntries(names.map((name) => [`${name.split("/")[0]}/`, "./own/"]));
    const files = { "own/mod.js": 'throw new Error("owed imported a file of the project");' };
    await assertServesAndDelivers(await createProject({ ...imports, ...scopes, postgres: "npm:postgres@4" }, files));
  });

  it("whose names hide the drivers is told a command that repairs that", async () => {
    const project = await createProject(
      { "@libsql": "npm:@libsql/client@0.18", "postgres": "./other.js" },
      { "other.js": "export class Client {}" },
    );
    await using database = await freshDatabase();
    for (const [DATABASE_URL, name] of [[database.url, "postgres"], ["file:shop.db", "@libsql/client"]] as const) {
      const terminal = project.with({ DATABASE_URL });
      await assert.rejects(terminal.run("owed migrate"), new RegExp(`with "deno add npm:${name}"`));
      assert.match(await terminal.run(`deno add npm:${name}\nowed migrate`), /applied/i);
    }
  });

  it("without any driver passes deno check, and prints the catalogue of a module's function", async () => {
    const project = await createProject({}, {
      "outbox.ts": `
        import { createOutbox, event, receiver, type Storage } from "@owed/outbox";
        export { postgresStorage } from "@owed/outbox/postgres";
        export { mysqlStorage } from "@owed/outbox/mysql";
        export { libsqlStorage } from "@owed/outbox/libsql";
        export { relay } from "@owed/outbox/relay";
        const book = receiver(event("orders.paid"), "book", () => {});
        export default (storage: Storage) => createOutbox({ storage, receivers: [book] });`,
    });
    await project.run("deno check outbox.ts");
    assert.doesNotMatch(await project.run("cat deno.lock"), /postgres|libsql|mysql/);
    const terminal = project.with({ DATABASE_URL: "" });
    assert.match(await terminal.run("owed catalogue ./outbox.ts"), /orders\.paid/);
    await assert.rejects(terminal.run("owed ./outbox.ts"), /DATABASE_URL is not set/);
  });
});
