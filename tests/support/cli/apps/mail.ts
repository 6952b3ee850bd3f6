// Two outboxes on the files at EU_URL and US_URL. Their receivers and consumer fail unless MAIL is "up".
import process from "node:process";
import { createClient } from "@libsql/client";
import { consumer, createOutbox, event, handle, type Outbox, receiver } from "../../../../mod.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";

export const Placed = event<{ email: string }>("order.placed", { private: ["email"] });

function send({ email }: { email: string }): void {
  if (process.env.MAIL === "up") return;
  throw new Error(`SMTP rejected ${email}\x1b[2J\nforged`, { cause: new RangeError("mailbox full") });
}

export function mailOutbox(name: string, url = ":memory:"): Outbox {
  const { LOG_ERROR_DETAILS: details } = process.env;
  return createOutbox({
    name,
    storage: libsqlStorage(() => queuedClient(createClient({ url }))),
    receivers: [
      receiver(Placed, "mail", send, { maxAttempts: 1 }),
      ...process.env.ON_COMMIT ? [receiver(Placed, "notify", send, { mode: "on-commit" })] : [],
    ],
    settings: details ? { logErrorDetails: details === "true" } : {},
  });
}

export const mailConsumer = (outbox: Outbox) =>
  consumer("mailer", { outbox, handlers: { orders: handle(Placed, send) }, retry: { maxAttempts: 1 } });

export const outboxes = { eu: mailOutbox("eu", process.env.EU_URL), us: mailOutbox("us", process.env.US_URL) };
