import { createClient } from "@libsql/client";
import { createOutbox, type Outbox } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";

/** What examples that stand outside of the code import as `./shop/outbox.ts`: an outbox that owes nothing yet. */
export const outbox: Outbox = createOutbox({
  storage: libsqlStorage(createClient({ url: ":memory:" })),
  receivers: [],
});
