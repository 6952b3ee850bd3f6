import { it } from "node:test";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { assertJoinsOwnDatabase, type Shard } from "../../suite/outbox/own_database.ts";
import { freshMysqlDatabase, inTransactionOf, type MysqlDatabase } from "../../support/mysql.ts";

it("an outbox refuses another database's transaction", async () => {
  await using own = await freshMysqlDatabase();
  await using other = await freshMysqlDatabase();
  const shard = ({ pool }: MysqlDatabase): Shard => ({
    storage: mysqlStorage(pool),
    begin: (work) => inTransactionOf(pool, work),
  });
  await assertJoinsOwnDatabase(shard(own), shard(other));
});
