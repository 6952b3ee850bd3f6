import { describe } from "node:test";
import { Pool } from "pg";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { pg, postgresJs } from "../../suite/storage/open_postgres.ts";
import { switchoverTests } from "../../suite/storage/postgres_switchover.ts";

describe("switchover", () => {
  switchoverTests({
    "postgres.js 3, factory": (url) => postgresJs(url),
    "postgres.js 3, shared": (url) => postgresJs(url, { isShared: true }),
    "postgres.js 4, factory": (url) => postgresJs(url, { version: "postgres.js 4" }),
    "postgres.js 4, shared": (url) => postgresJs(url, { version: "postgres.js 4", isShared: true }),
    "pg, factory": (url) => ({
      ...pg(url),
      storage: (schema) => postgresStorage((options) => new Pool({ connectionString: url, ...options }), { schema }),
    }),
    "pg, shared": pg,
  });
});
