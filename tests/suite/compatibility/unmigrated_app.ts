import { env } from "node:process";
import { createOutbox } from "@owed/outbox";
import { openStorage } from "./databases.ts";

/** An empty file beside the test's database, so that `check` has a finding to report. */
export const outbox = createOutbox({ storage: openStorage("libsql", `${env.DATABASE_URL}-empty`), receivers: [] });
