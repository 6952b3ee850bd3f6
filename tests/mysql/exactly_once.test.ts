import { describe } from "node:test";
import { behindProxy, POOL_SIZE, smallPoolCases } from "../suite/outbox/delivery/small_pool.ts";
import { outboxSuite } from "../suite/outbox/suite.ts";
import { openMysql } from "../suite/storage/open_mysql.ts";
import { mysqlUrl } from "../support/mysql.ts";

const harness = {
  name: "MySQL with a small shared pool",
  open: () => behindProxy(mysqlUrl(), (via) => openMysql("a promise pool", { via, connectionLimit: POOL_SIZE })),
};

describe(harness.name, () => outboxSuite(harness, { "exactly-once writes": smallPoolCases }));
