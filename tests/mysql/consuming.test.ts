import { describe } from "node:test";
import { topics } from "../suite/consuming/topics.ts";
import { outboxSuite } from "../suite/outbox/suite.ts";
import { openMysql } from "../suite/storage/open_mysql.ts";

const harness = { name: "MySQL with a promise pool", open: () => openMysql("a promise pool") };

describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
