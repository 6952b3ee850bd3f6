import { describe, it } from "node:test";
import { Pool } from "pg";
import { type PostgresClientOptions, postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";
import { ofEachPostgresJs } from "../../support/postgresjs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { version, url } = postgresUrls().at(-1)!;

const factories = {
  ...ofEachPostgresJs((postgres) => (url: string) => (options: PostgresClientOptions) =>
    postgres(url, { ...options, onnotice: () => {}, prepare: false })
  ),
  pg: (url: string) => (options: PostgresClientOptions) => new Pool({ connectionString: url, ...options }),
};

describe(`concurrent statements behind PgBouncer, Postgres ${version}`, () => {
  for (const [driver, connect] of Object.entries(factories)) {
    it(`complete when startup options are rejected: ${driver}`, async () => {
      await using pooler = await startPgbouncer(url);
      await using place = await freshSchema(url);
      const open = () =>
        backendOf(postgresStorage<unknown>(connect(pooler.url), { schema: place.schema, prepare: false }));
      const migrating = open();
      await migrating.migrate();
      await migrating.close();
      for (let process = 0; process < 5; process++) {
        const storage = open();
        try {
          await Promise.all(Array.from({ length: 8 }, () => storage.findEvents({})));
        } finally {
          await storage.close();
        }
      }
    });

    for (const isShared of [false, true]) {
      const way = isShared ? `a client of ${driver}` : `a factory of ${driver}`;
      it(`complete after a statement without parameters: ${way}`, async () => {
        await using pooler = await startPgbouncer(url);
        await using place = await freshSchema(url);
        const client = connect(pooler.url)({ max: 2 });
        const source = isShared ? client : connect(pooler.url);
        const storage = backendOf(postgresStorage<unknown>(source, { schema: place.schema, prepare: false }));
        try {
          await storage.migrate();
          for (let time = 0; time < 100; time++) {
            await Promise.all([storage.wake(), storage.wake(), storage.findEvents({}), storage.findEvents({})]);
          }
        } finally {
          await storage.close();
          await client.end();
        }
      });
    }
  }
});
