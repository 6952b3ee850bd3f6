import process from "node:process";
import { createOutbox } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import postgres from "postgres";
import { awardPoints } from "./points.ts";
import { sendReceipt } from "./receipts.ts";

// The server and the relay share this outbox, because the process that fires decides which receivers are owed.
export const outbox = createOutbox({
  storage: postgresStorage(process.env.DATABASE_URL, { driver: postgres }),
  receivers: [awardPoints, sendReceipt],
});
