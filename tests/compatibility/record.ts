/** Records the newest of `releases` from the checkout that it runs in. See README.md. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import {
  attributed,
  cancelDeliveries,
  deliverOne,
  deliverPending,
  discardMessages,
  fire,
  pause,
  PermanentFailure,
  receiveMessage,
  type Storage,
} from "@owed/outbox";
import { freshDatabase, temporaryFile } from "../support/databases.ts";
import * as app from "./app.ts";
import { openStorage } from "./databases.ts";
import { entryPoints } from "./entry_points.ts";
import { observeCli, observeHttp } from "./observe.ts";
import { recordingUrl, releases } from "./releases.ts";
import { recordTypes } from "./type_shapes.ts";

const release = releases.at(-1)!;
mkdirSync(recordingUrl(release, ""), { recursive: true });
const write = (name: string, text: string) => writeFileSync(recordingUrl(release, name), text);
const writeJson = (name: string, value: unknown) => write(name, JSON.stringify(value, null, 2));

function failAs(state: string): void {
  if (["dead", "blocked", "discarded"].includes(state)) throw new PermanentFailure("card declined");
  if (["failed", "parked"].includes(state)) throw new Error("gateway timed out");
}

async function populate(storage: Storage): Promise<void> {
  await storage.migrate();
  await using outbox = app.outbox(storage, (_, ctx) => failAs(ctx.receiverKey));
  for (const id of [1, 2]) {
    await attributed(
      { actor: "user:7" },
      () =>
        outbox.transaction((tx) =>
          fire(tx, app.OrderPlaced({ id, note: app.NOTE }), { dedupeKey: `order-${id}`, occurredAt: app.OCCURRED_AT })
        ),
    );
  }
  await cancelDeliveries(outbox, { receivers: ["cancelled"], reason: "order withdrawn" });
  for (const { id, receiverKey } of await storage.findDeliveries({})) {
    if (["failed", "succeeded", "dead", "blocked"].includes(receiverKey)) {
      await deliverOne(outbox, id, { workerId: "old-relay" });
    }
  }
  const claim = (key: string, leaseMs: number) =>
    storage.claim({ worker: "old-relay", receivers: [{ key, leaseMs }], limit: 2 });
  await claim("claimed", 1);
  const orphans = await claim("orphaned", 60_000);
  await storage.settle(
    orphans.map(({ fence }) => ({ fence, settlement: { kind: "orphaned", error: "receiver removed" } })),
  );

  const billing = app.billing(outbox, (_, ctx) => failAs(ctx.messageId));
  for (const id of ["processed", "parked", "dead", "discarded"]) await receiveMessage(billing, app.message(id));
  await receiveMessage(billing, app.message("stale", 1));
  await discardMessages(outbox, { messageIds: ["discarded"] });
  const gap = { ...app.message("claimed"), consumer: "billing", messageId: "claimed", version: 1 };
  await storage.transaction((tx) =>
    storage.inbox.hold(tx, gap, { worker: "old-consumer", leaseMs: 1, maxAttempts: 5 })
  );
  await storage.inbox.announce("billing", [{ topic: "order.placed", version: 1 }]);

  await using controlled = app.controlled(storage);
  for (const id of [1, 2]) await controlled.transaction((tx) => fire(tx, app.OrderRefunded({ id, note: "" })));
  await pause(controlled, { receiver: "controlled.paused" }, { reason: app.NOTE, actor: "user:7" });
  await pause(controlled, { lane: "bulk" }, { until: new Date("2100-01-02T00:00:00Z") });
  await deliverPending(controlled, { now: app.SCHEDULED_FOR, workerId: "old-relay" });
}

await using file = temporaryFile();
await populate(openStorage("libsql", file.url));
write("libsql.sql", execFileSync("sqlite3", [file.path, ".dump"], { encoding: "utf8" }));

await using database = await freshDatabase();
await populate(openStorage("postgres", database.url));
const dump = execFileSync("pg_dump", ["--inserts", "--no-owner", "--no-acl", database.url], { encoding: "utf8" });
write("postgres.sql", dump.replaceAll(/^(--.*|\\(un)?restrict .*)?\n/gm, ""));

const values: Record<string, unknown> = {};
for (const [name, url] of Object.entries(entryPoints)) {
  values[name] = Object.fromEntries(Object.entries(await import(url.href)).map(([key, value]) => [key, typeof value]));
}
writeJson("exports.json", values);
writeJson("cli.json", await observeCli(release));
writeJson("http.json", await observeHttp(release));
write("types.jsonl", recordTypes().map((entry) => `${JSON.stringify(entry)}\n`).join(""));
