/** A program that is not a test, and whose receiver quotes the payload in an error. */
import { createClient } from "@libsql/client";
import { createOutbox, deliverPending, event, fire, receiver } from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";

const SignedUp = event<{ email: string }>("user.signed_up");
const mail = receiver(SignedUp, "mail", ({ email }) => Promise.reject(new RangeError(`No mailbox ${email}`)));
const outbox = createOutbox({ storage: libsqlStorage(createClient({ url: ":memory:" })), receivers: [mail] });
await outbox.transaction((tx) => fire(tx, SignedUp({ email: "ann@example.com" })));
await deliverPending(outbox);
await outbox.close();
