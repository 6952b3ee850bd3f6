import { describe } from "node:test";
import { openAsRole } from "../../suite/outbox/open_as_role.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { topicsOf } from "../../suite/outbox/topics.ts";
import { postgresUrls } from "../../support/databases.ts";

// These topics use every table. tests/postgres/storage/roles.test.ts checks each statement's grants.
const cases = topicsOf([
  "firing",
  "dedupe",
  "joining",
  "targets",
  "retention",
  "replay",
  "requeue",
  "retryNow",
  "erase",
  "listDeliveries",
  "pruneEvents",
  "quietReceivers",
  "missed events",
  "ordered receivers",
]);

const { version, url } = postgresUrls().at(-1)!;
const harness = { name: `Postgres ${version} as a relay's role`, open: () => openAsRole(url, "relay") };
describe(harness.name, () => outboxSuite(harness, cases));
