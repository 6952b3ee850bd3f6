import assert from "node:assert/strict";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import postgres from "postgres";
import { root, run } from "../install/project.ts";
import { freshDatabase } from "../support/databases.ts";
import { waitFor } from "../support/wait_for.ts";
import { type Files, guideFiles, installApplication } from "./application.ts";
import { assertDashboardWorks, startServer } from "./server.ts";

const PACKAGES = [
  "@hono/node-server@2.1.9",
  "@nestjs-cls/transactional@3.3.0",
  "@nestjs-cls/transactional-adapter-typeorm@1.4.1",
  "@nestjs/common@12.7.2",
  "@nestjs/core@12.7.0",
  "@nestjs/platform-express@12.6.3",
  "@nestjs/typeorm@12.0.3",
  "@types/pg@8.23.1",
  "nestjs-cls@6.3.1",
  "pg@8.23.1",
  "typeorm@1.1.4",
  "typeorm-transactional@0.5.0",
];

const compilerOptions = {
  module: "nodenext",
  target: "es2023",
  types: ["node"],
  strict: true,
  skipLibCheck: true,
  experimentalDecorators: true,
  emitDecoratorMetadata: true,
};

/** Each library's usual setup, which exports `imports`. */
const SETUPS = {
  "nestjs-cls": `
import { ClsPluginTransactional } from "@nestjs-cls/transactional";
import { TransactionalAdapterTypeOrm } from "@nestjs-cls/transactional-adapter-typeorm";
import { TypeOrmModule } from "@nestjs/typeorm";
import { ClsModule } from "nestjs-cls";
import { DataSource } from "typeorm";
export { Transactional } from "@nestjs-cls/transactional";

const adapter = new TransactionalAdapterTypeOrm({ dataSourceToken: DataSource });
export const imports = [
  TypeOrmModule.forRoot({ type: "postgres", url: process.env.DATABASE_URL, poolSize: 1 }),
  ClsModule.forRoot({ plugins: [new ClsPluginTransactional({ imports: [TypeOrmModule], adapter })] }),
];`,
  "typeorm-transactional": `
import { TypeOrmModule } from "@nestjs/typeorm";
import { DataSource } from "typeorm";
import { addTransactionalDataSource, initializeTransactionalContext, StorageDriver } from "typeorm-transactional";
export { Transactional } from "typeorm-transactional";

initializeTransactionalContext({ storageDriver: StorageDriver.AUTO });
export const imports = [TypeOrmModule.forRootAsync({
  useFactory: () => ({ type: "postgres", url: process.env.DATABASE_URL, poolSize: 1 }),
  dataSourceFactory: async (options) => addTransactionalDataSource(new DataSource(options!)),
})];`,
};

/** The files that the guide leaves to the reader. */
const APPLICATION = {
  "main.ts": `
import { getRequestListener } from "@hono/node-server";
import { NestFactory } from "@nestjs/core";
import { createDashboard } from "@owed/outbox/dashboard";
import { AppModule } from "./app.module.js";
import { OutboxService } from "./outbox.service.js";
import { start } from "./start.js";

NestFactory.create(AppModule).then(async (app) => {
  const dashboard = createDashboard(app.get(OutboxService).outbox, { token: process.env.OWED_DASHBOARD_TOKEN });
  app.use("/admin/outbox", getRequestListener(dashboard, { overrideGlobalObjects: false }));
  await start(app);
  await app.listen(process.env.PORT!, "127.0.0.1");
  console.log("listening");
});`,
  "billing.service.ts": `
import { Injectable } from "@nestjs/common";
import type { EntityManager } from "typeorm";

@Injectable()
export class BillingService {
  async invoice(manager: EntityManager, id: number) {
    await manager.query("insert into invoices values ($1)", [id]);
  }
}`,
  "app.module.ts": `
import { ConflictException, Controller, Module, Param, Post } from "@nestjs/common";
import { BillingService } from "./billing.service.js";
import { OrdersService } from "./orders.service.js";
import { OutboxService } from "./outbox.service.js";
import { imports, Transactional } from "./setup.js";

@Controller()
class OrdersController {
  constructor(private readonly orders: OrdersService) {}
  @Post("orders/:id")
  @Transactional()
  async place(@Param("id") id: string) {
    await this.orders.place(Number(id));
    if (Number(id) % 2 === 0) throw new ConflictException();
  }
}

@Module({ imports, controllers: [OrdersController], providers: [BillingService, OrdersService, OutboxService] })
export class AppModule {}`,
};

/** The guide shows this service for nestjs-cls. */
const ORDERS_WITH_MANAGER = `
import { Injectable } from "@nestjs/common";
import { fire, joinTransaction } from "@owed/outbox";
import { DataSource } from "typeorm";
import { Transactional } from "typeorm-transactional";
import { OrderPlaced, OutboxService } from "./outbox.service.js";

@Injectable()
export class OrdersService {
  constructor(private db: DataSource, private events: OutboxService) {}

  @Transactional()
  async place(id: number) {
    await this.db.manager.query("insert into orders (id) values ($1)", [id]);
    await fire(joinTransaction(this.events.outbox, this.db.manager), OrderPlaced({ id }));
  }
}`;

function sourcesOf([library, setup]: [string, string]): [string, string][] {
  const orders = library === "nestjs-cls" ? guideFiles(library) : { "orders.service.ts": ORDERS_WITH_MANAGER };
  const files: Files = { ...APPLICATION, ...guideFiles("NestJS"), ...orders, "setup.ts": setup };
  return Object.entries(files).map(([path, text]) => [`${library}/${path}`, text]);
}

describe("NestJS, compiled to CommonJS, with one connection for requests", () => {
  let cwd: string;
  before(async () => {
    cwd = await installApplication(PACKAGES, {
      ...Object.fromEntries(Object.entries(SETUPS).flatMap(sourcesOf)),
      "package.json": "{}",
      "tsconfig.json": JSON.stringify({ compilerOptions }),
    });
    await run(cwd, "node", join(root, "node_modules/typescript/bin/tsc"));
  });

  for (const library of Object.keys(SETUPS)) {
    it(`delivers only what ${library} commits, shuts down cleanly, and works with the command`, async () => {
      await using stack = new AsyncDisposableStack();
      const { url } = stack.use(await freshDatabase());
      const sql = stack.adopt(postgres(url, { max: 2, onnotice: () => {} }), (sql) => sql.end());
      const owed = (command: string, ...args: string[]) =>
        run(cwd, "env", `DATABASE_URL=${url}`, "node_modules/.bin/owed", command, `${library}/owed.js`, ...args);
      await owed("migrate");
      const tables = ["orders", "invoices"];
      for (const table of tables) await sql`create table ${sql(table)} (id integer)`;
      const idsIn = async (table: string) =>
        Array.from(await sql`select id from ${sql(table)} order by id`, ({ id }) => id);
      const server = stack.use(await startServer(cwd, `${library}/main.js`, { DATABASE_URL: url }));
      const place = async (id: number) => (await fetch(`${server.url}/orders/${id}`, { method: "POST" })).status;

      const ids = Array.from({ length: 50 }, (_, id) => id);
      assert.deepEqual(await Promise.all(ids.map(place)), ids.map((id) => id % 2 ? 201 : 409));
      for (const table of tables) {
        await waitFor(async () => (await idsIn(table)).length >= 25, { what: table });
        assert.deepEqual(await idsIn(table), ids.filter((id) => id % 2));
      }
      await assertDashboardWorks(`${server.url}/admin/outbox`);

      server.kill("SIGTERM");
      await server.exited;
      assert.deepEqual(server.stderr, []);

      await owed("check");
      const [event] = await sql`select id from owed.events where payload::jsonb = '{"id": 1}'`;
      await owed("replay", event!.id, "--receiver", "bill", "--yes");
      assert.deepEqual([...await sql`select status from owed.every_delivery where status <> 'succeeded'`], [
        { status: "pending" },
      ]);
    });
  }

  it("fails to start on a database without migrations", async () => {
    await using database = await freshDatabase();
    await assert.rejects(startServer(cwd, "nestjs-cls/main.js", { DATABASE_URL: database.url }), /MigrationsMissing/);
  });
});
