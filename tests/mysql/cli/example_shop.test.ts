import { describe } from "node:test";
import { exampleShopCases } from "../../suite/example_shop.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";

describe("the example shop on MySQL", () => {
  exampleShopCases(async () => {
    const database = await freshMysqlDatabase();
    return { ...database, execute: (statement) => database.pool.query(statement) };
  });
});
