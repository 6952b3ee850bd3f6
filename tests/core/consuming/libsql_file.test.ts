import { describe } from "node:test";
import { topics } from "../../suite/consuming/topics.ts";
import { openLibsqlFile } from "../../suite/outbox/open_libsql.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";

const harness = { name: "libSQL in a file", isSecondary: true, open: openLibsqlFile };

describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
