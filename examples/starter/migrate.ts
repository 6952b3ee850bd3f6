// Creates the outbox's tables and the shop's. Run it before each release.
import process from "node:process";
import { outbox } from "./outbox.ts";

// An --env-file that is silently ignored would mean migrating another database.
if (process.argv.length > 2) throw new Error("migrate.ts takes no arguments; put --env-file before its name");

await outbox.storage.migrate();
await outbox.transaction((tx) => tx.client.file(`${import.meta.dirname}/schema.sql`));
await outbox.close();
