import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import ts from "@typescript/typescript6";
import { installTools } from "../../tools/install.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));

const USAGE = `import Database from "better-sqlite3";
import { createOutbox, event, receiver } from "../../mod.ts";
import { sqliteStorage } from "../../src/storage/sqlite/builtin.ts";

const receivers = [receiver(event<null>("orders.placed"), "note", () => {})];
const outbox = createOutbox({ storage: sqliteStorage(() => new Database("app.db")), receivers });
await outbox.transaction(async ({ client }) => {
  client satisfies Database.Database;
  // @ts-expect-error: the client is not "any"
  client.query("select 1");
});`;

it("sqliteStorage takes a Database of @types/better-sqlite3, and gives its type to the client", () => {
  installTools("better_sqlite3");
  const path = join(root, "tools/better_sqlite3/usage.mts");
  const options = { strict: true, exactOptionalPropertyTypes: true, module: ts.ModuleKind.NodeNext, noEmit: true };
  const host = ts.createCompilerHost(options);
  host.readFile = (file) => file === path ? USAGE : ts.sys.readFile(file);
  const program = ts.createProgram([path], { ...options, allowImportingTsExtensions: true }, host);
  const errors = program.getSemanticDiagnostics(program.getSourceFile(path)!);
  assert.deepEqual(errors.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, "\n")), []);
});
