import { describe } from "node:test";
import { topics } from "../../suite/consuming/topics.ts";
import { openPglite } from "../../suite/storage/open_pglite.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";

const harness = { name: "PGlite", isSecondary: true, followsVirtualTime: true, open: openPglite };

describe(`consumers on ${harness.name}`, () => outboxSuite(harness, topics));
