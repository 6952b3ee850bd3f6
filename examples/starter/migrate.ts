// Creates the outbox's tables and the shop's. Run it before each release.
import { outbox } from "./outbox.ts";

await outbox.storage.migrate();
await outbox.transaction((tx) => tx.client.file(`${import.meta.dirname}/schema.sql`));
await outbox.close();
