import assert from "node:assert/strict";
import { cpSync, globSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { createClient } from "@libsql/client";
import postgres from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { freshDatabase, postgresUrls, temporaryFile } from "../../support/databases.ts";
import { runtimePath, type StartedProcess, startExecutable, startProcess } from "../../support/processes.ts";
import { startTlsPostgres, type TlsPostgres } from "../../support/tls_postgres.ts";
import { waitFor } from "../../support/wait_for.ts";
import { certifiedDatabase } from "./certified_database.ts";
import { ormsFolder } from "./fixture.ts";
import { WITH_ADAPTER } from "./guide_programs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const SLOW = { timeout: 240_000 };
const ORDERS = 200;

/** Every fifth order fails at its commit, after the event was fired. An invoice can be written twice. */
const TABLES = `
  create table orders (id int primary key);
  create table invoices (id int);
  create function refuse() returns trigger language plpgsql as $$ begin raise 'refused'; end $$;
  create constraint trigger refuse after insert on orders initially deferred
    for each row when (new.id % 5 = 0) execute function refuse()`;

/** Waits for a process, and shows its output if it fails. */
export async function assertSucceeds(started: StartedProcess): Promise<void> {
  await using child = started;
  child.endInput();
  assert.equal((await child.exited).code, 0, [...child.stdout, ...child.stderr].join("\n"));
}

/** Copies the example to where its imports resolve. */
function copyExample(): string {
  const folder = `${ormsFolder}generated/example`;
  rmSync(folder, { recursive: true, force: true });
  cpSync(new URL("../../../examples/hono-drizzle", import.meta.url), folder, { recursive: true });
  rmSync(`${folder}/package.json`);
  return folder;
}

function drizzleKit(cwd: string, url: string, ...args: string[]): Promise<void> {
  const bin = realpathSync(`${ormsFolder}node_modules/.bin/drizzle-kit`);
  return assertSucceeds(startProcess(bin, { cwd, args, env: { DATABASE_URL: url } }));
}

/** Runs the code and commands of docs/guides/orms.md and examples/hono-drizzle. */
export function ormGuide(): void {
  describe("the ORM guide", () => {
    it("compiles against the ORMs' own types", SLOW, async () => {
      copyExample();
      const files = globSync(["*.ts", "generated/*.ts", "generated/example/*.ts"], { cwd: ormsFolder });
      await assertSucceeds(startExecutable(runtimePath("deno"), { cwd: ormsFolder, args: ["check", "-q", ...files] }));
    });

    describe("on a server that demands the application's client certificate", () => {
      let server: TlsPostgres;
      before(async () => void (server = await startTlsPostgres(postgresUrls().at(-1)!.version)));
      after(() => server[Symbol.asyncDispose]());

      // The contract suite covers Bun.
      for (const orm of [...WITH_ADAPTER, "mikro"]) {
        it(`delivers exactly what ${orm} commits under load, under Deno`, SLOW, async () => {
          await using database = await certifiedDatabase(server);
          const { sql, url, config } = database;
          await sql.unsafe(TABLES);
          await postgresStorage(sql).migrate();
          // Only the programs that print a URL get one, so the others cannot fall back on it.
          const env = /(drizzle|prisma)$/.test(orm)
            ? { DATABASE_URL: url } as Record<string, string>
            : { DATABASE_CONFIG: JSON.stringify(config) };
          const args = [orm, String(ORDERS)];
          await assertSucceeds(startProcess("load_guide.ts", { runtime: "deno", cwd: ormsFolder, args, env }));
          const committed = Array.from({ length: ORDERS }, (_, index) => index + 1).filter((id) => id % 5 !== 0);
          for (const rows of ["orders", "invoices", "(select (payload::jsonb->>'id')::int as id from owed.events) e"]) {
            const ids = await sql.unsafe(`select id from ${rows} order by id`).values();
            assert.deepEqual(ids.flat(), committed, rows);
          }
        });
      }
    });

    it("migrates with drizzle-kit, survives its push, and serves the example", SLOW, async () => {
      await using database = await freshDatabase();
      const [cwd, url] = [copyExample(), database.url];
      const sql = postgres(url, { max: 2 });
      await using _ = { [Symbol.asyncDispose]: () => sql.end() };
      const storage = backendOf(postgresStorage(sql));
      await drizzleKit(cwd, url, "generate", "--custom", "--name", "owed");
      const [migration] = globSync(`${cwd}/drizzle/**/*.sql`);
      writeFileSync(migration!, storage.migrationScript().replace(/^(begin|commit);\n/gm, ""));
      await drizzleKit(cwd, url, "migrate");
      await drizzleKit(cwd, url, "push", "--force");
      assert.deepEqual(await storage.pendingMigrations(), []);

      await using server = startProcess("server.ts", { cwd, env: { DATABASE_URL: url, PORT: "0" } });
      const origin = (await server.line("Listening")).split(" ").at(-1);
      for (const [cents, status] of [[4200, 201], [-1, 400], [800, 201]]) {
        const body = JSON.stringify({ email: "buyer@example.com", cents });
        assert.equal((await fetch(`${origin}/orders`, { method: "POST", body })).status, status);
      }
      const points = async () => (await (await fetch(`${origin}/points/buyer@example.com`)).json()).points;
      await waitFor(async () => await points() === 50, { what: "50 points" });
      server.kill("SIGTERM");
      await assertSucceeds(server);
    });

    it("keeps our SQLite tables from drizzle-kit push", SLOW, async () => {
      await using file = temporaryFile();
      const client = createClient({ url: file.url });
      const storage = libsqlStorage(client);
      await using _ = { [Symbol.asyncDispose]: () => storage.close().then(() => client.close()) };
      await storage.migrate();
      const objects = async () =>
        (await client.execute("select name from sqlite_schema order by name")).rows.map(({ name }) => name);
      const before = await objects();
      const cwd = copyExample();
      const config = {
        dialect: "turso",
        schema: "./schema.ts",
        tablesFilter: ["!owed_*"],
        dbCredentials: { url: file.url },
      };
      writeFileSync(`${cwd}/drizzle.config.ts`, `export default ${JSON.stringify(config)};`);
      writeFileSync(
        `${cwd}/schema.ts`,
        `import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
        export const orders = sqliteTable("orders", { id: integer() });`,
      );
      await drizzleKit(cwd, file.url, "push", "--force");
      assert.deepEqual(await objects(), ["orders", ...before]);
    });
  });
}
