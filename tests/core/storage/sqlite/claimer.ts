/** A process that claims and settles until it has its share of the rows, and prints what it has claimed. Started by sharing.test.ts. */
import { argv } from "node:process";
import { createClient } from "@libsql/client";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const [url, worker, share] = argv.slice(2) as [string, string, string];
const storage = backendOf(libsqlStorage(() => queuedClient(createClient({ url }))));
const receivers = ["a", "b", "c"].map((key) => ({ key, leaseMs: 60_000 }));
console.log("ready");
const claimed: string[] = [];
while (claimed.length < Number(share)) {
  const rows = await storage.claim({ worker, receivers, limit: Math.min(20, Number(share) - claimed.length) });
  for (const { fence } of rows) claimed.push(fence.id);
  const answers = await storage.settle(rows.map(({ fence }) => ({ fence, settlement: { kind: "succeeded" } })));
  for (const answer of answers) if (answer !== "applied") console.log(`answered ${answer}`);
  await takeTime(rows.length > 0 ? 0 : 10);
}
console.log(`claimed ${JSON.stringify(claimed)}`);
await storage.close();
