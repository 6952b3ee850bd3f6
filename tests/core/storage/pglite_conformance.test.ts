import { describe } from "node:test";
import { oneConnection, oneThread, oneWriter } from "../../suite/storage/one_writer.ts";
import { openPglite } from "../../suite/storage/open_pglite.ts";
import { storageSuite } from "../../suite/storage/suite.ts";

const harness = { name: "PGlite", isSecondary: true, open: openPglite, skip: [oneWriter, oneThread, oneConnection] };

describe(harness.name, () => storageSuite(harness));
