import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { run, workspace } from "../../install/project.ts";
import { type Files, tarball, writeFiles } from "../application.ts";
import { checkTypes, migrate, outputOf, post, serve, start } from "./commands.ts";
import { blocks, commands, edit } from "./guide.ts";
import { CREATE_ORDERS, shop, usePostgres } from "./shop.ts";

const HEADING = "Separate web and worker packages";
const SHARED = { "@shop/db": "workspace:*", "@shop/events": "workspace:*" };
const manifest = (name: string, fields: object): string => JSON.stringify({ name, type: "module", ...fields });

const files: Files = {
  ...blocks(HEADING),
  "package.json": manifest("shop", {
    workspaces: ["apps/*", "packages/*"],
    dependencies: { "@owed/outbox": "file:./vendor/owed.tar.gz" },
    devDependencies: { "typescript": "7.1.2", "@types/node": "26" },
  }),
  "tsconfig.json": shop["tsconfig.json"]!,
  "packages/db/package.json": manifest("@shop/db", {
    exports: "./index.ts",
    dependencies: { "drizzle-orm": "0.45.4", "pg": "8.23.1", "@types/pg": "8" },
  }),
  "packages/db/index.ts": edit(shop["src/db/index.ts"]!, "postgres-js", "node-postgres") + shop["src/db/schema.ts"],
  "packages/events/src/outbox.ts": edit(shop["src/outbox.ts"]!, "./db/index.ts", "@shop/db"),
  "packages/events/src/email.ts": shop["src/email.ts"]!,
  "apps/web/package.json": manifest("web", { dependencies: { ...SHARED, hono: "4" } }),
  "apps/web/app.ts": edit(shop["src/app.ts"]!, "./outbox.ts", "@shop/events").replace(/\.\/db\/\w+\.ts/g, "@shop/db"),
  "apps/web/main.js": shop["src/main.js"]!,
  "apps/worker/package.json": manifest("worker", { dependencies: SHARED }),
};

for (const [installer, runtime] of [["bun", "bun"], ["npm", "deno"]] as const) {
  it(`the worker delivers what the web package fires, installed by ${installer} and run by ${runtime}`, async () => {
    const cwd = join(workspace, installer);
    const project = { cwd, runtime };
    for (const [path, text] of Object.entries(files)) {
      writeFiles(cwd, { [path]: installer === "npm" ? text.replaceAll("workspace:*", "*") : text });
    }
    cpSync(await tarball(), join(cwd, "vendor/owed.tar.gz"));
    await run(cwd, installer, "install");
    await checkTypes(cwd);
    await using database = await usePostgres(cwd);
    await database.query(CREATE_ORDERS);
    await migrate(project, commands(HEADING)[0]!);

    await using web = await serve(project, "apps/web/main.js");
    await using worker = start(project, ["--env-file=.env", "apps/worker/main.ts"]);
    await post(`${web.url}/orders`, { email: "ada@example.com" }, 201);
    await worker.line("Receipt for order 1 to ada@example.com");
    worker.kill("SIGTERM");
    await outputOf(worker);
    assert.deepEqual(await database.query("select status from owed.every_delivery"), ["succeeded"]);
  });
}
