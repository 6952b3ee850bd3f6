import postgres from "postgres";
import { createOutbox } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";

/** For `migrate --print --roles`, which needs a Postgres storage but never connects. */
export const outbox = createOutbox({ storage: postgresStorage(postgres()), receivers: [] });
