import assert from "node:assert/strict";
import { it } from "node:test";
import { namesOf } from "../../../../src/storage/sqlite/identifiers.ts";
import { statementsFor } from "../../../../src/storage/sqlite/statements/statements.ts";
import { GivenFile } from "./given.ts";

it("libSQL: claims and searches by target seek to their rows", async () => {
  await using given = await GivenFile.migrated();
  const client = given.client({ concurrency: 1 });
  const sql = statementsFor(namesOf("owed_"));
  const cases = [
    [sql.claimTargets, 3, "target_digest=? AND available_at=? AND id>?"],
    [sql.claimTargetsInOrder, 6, "target_digest=? AND order_key>?"],
    [sql.sweepTargets, 6, "receiver_key=? AND target_digest>?"],
    [sql.recentTargets, 3, "receiver_key=? AND available_at>? AND available_at<?"],
  ] as const;
  for (const [text, parameters, seek] of cases) {
    const { rows } = await client.execute({ sql: `explain query plan ${text}`, args: Array(parameters).fill(null) });
    const plan = rows.map(({ detail }) => detail).join("\n");
    assert.ok(plan.includes(seek), plan);
    assert.doesNotMatch(plan, /SCAN (owed_deliveries|d|h|z)\b|AUTOMATIC|\(receiver_key=\?\)/);
  }
});
