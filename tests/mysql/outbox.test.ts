import { describe } from "node:test";
import { outboxSuite } from "../suite/outbox/suite.ts";
import type { StorageHarness } from "../suite/storage/harness.ts";
import { openMysql } from "../suite/storage/open_mysql.ts";

const harness: StorageHarness = { name: "MySQL with a factory", isSecondary: true, open: () => openMysql("a factory") };

describe(harness.name, () => outboxSuite(harness));
