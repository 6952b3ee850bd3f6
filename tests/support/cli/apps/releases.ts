// The releases of a shop on the file at DATABASE_URL, chosen by RELEASE. Each email is a line of the file at SENT.
import { appendFileSync } from "node:fs";
import process from "node:process";
import { createClient } from "@libsql/client";
import { createOutbox, event, type Outbox, type Receiver, receiver } from "../../../../mod.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";

export const Placed = event<number>("order.placed");

export function shopRelease(release: string, url: string, sentFile: string): Outbox {
  const mailer = (key: string, options?: object): Receiver =>
    receiver(Placed, key, (order) => appendFileSync(sentFile, `${order}\n`), options);
  const mailers: Record<string, Receiver[]> = {
    "without mail": [],
    "with mail": [mailer("mail")],
    "renamed": [mailer("mail", { targets: () => [] }), mailer("receipt")],
    "on commit": [mailer("mail", { mode: "on-commit" })],
    "with targets": [mailer("mail", { targets: () => ["subscriber"] })],
  };
  return createOutbox({
    storage: libsqlStorage(() => queuedClient(createClient({ url }))),
    receivers: [receiver(Placed, "stock", () => {}), ...mailers[release]!],
  });
}

const { RELEASE = "without mail", DATABASE_URL = ":memory:", SENT = "" } = process.env;
export const outbox = shopRelease(RELEASE, DATABASE_URL, SENT);
