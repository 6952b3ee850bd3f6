import { describe } from "node:test";
import { bunSql } from "../../suite/storage/open_postgres.ts";
import { switchoverTests } from "../../suite/storage/postgres_switchover.ts";

describe("switchover", () => {
  switchoverTests({
    "Bun.sql, factory": (url) => bunSql(url),
    "Bun.sql, shared": (url) => bunSql(url, { isShared: true }),
  });
});
