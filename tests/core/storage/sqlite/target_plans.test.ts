import assert from "node:assert/strict";
import { it } from "node:test";
import { libsqlPlansOf, type StorageCall } from "../../../support/sent_statements.ts";
import { GivenFile } from "./given.ts";

it("libSQL: claims and searches by target seek to their rows", async () => {
  await using given = await GivenFile.migrated();
  const client = given.client({ concurrency: 1 });
  const ordered = { key: "r", isOrdered: true, blocksOnDead: true };
  const unordered = { ...ordered, isOrdered: false };
  const request = { worker: "w", leaseMs: 1_000, quotas: [{ target: "a", limit: 2 }], window: 64 };
  const cases: [StorageCall, seek: string][] = [
    [
      ({ targets }) => targets.claim({ ...request, receiver: unordered }),
      "target_digest=? AND available_at=? AND id>?",
    ],
    [({ targets }) => targets.claim({ ...request, receiver: ordered }), "target_digest=? AND order_key>?"],
    [({ targets }) => targets.sweep(ordered, "", 100), "receiver_key=? AND target_digest>?"],
    [({ targets }) => targets.recent([ordered], 100), "receiver_key=? AND available_at>? AND available_at<?"],
  ];
  for (const [call, seek] of cases) {
    const plan = (await libsqlPlansOf(client, call)).flat().join("\n");
    assert.ok(plan.includes(seek), plan);
    assert.doesNotMatch(plan, /SCAN owed_|AUTOMATIC|\(receiver_key=\?\)/);
  }
});
