import type { Client, InStatement } from "@libsql/client";
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import { claim, fire, GivenFile } from "./given.ts";

/** Simulates the clock stepping back two hours between a read and a write. `looked` is awaited once in between. */
function lookingAhead(client: Client, looked: () => Promise<void>): Client {
  let next: (() => Promise<void>) | undefined = looked;
  const ahead = new Proxy(client, {
    get(target, key) {
      if (key !== "execute") {
        const value = Reflect.get(target, key, target);
        return typeof value === "function" ? value.bind(target) : value;
      }
      return async (statement: InStatement) => {
        const { sql, args = [] } = typeof statement === "string" ? { sql: statement } : statement;
        const later = sql.replaceAll("unixepoch('subsec')", "(unixepoch('subsec') + 7200)");
        const result = await target.execute({ sql: later, args });
        if (later === sql) return result;
        const once = next;
        next = undefined;
        await once?.();
        return result;
      };
    },
  });
  return queuedClient(ahead);
}

describe("libSQL: a clock that steps back between a claim's read and write", () => {
  it("does not expire a new lease", async () => {
    await using given = await GivenFile.migrated();
    const other = given.storage();
    const storage = given.storage(lookingAhead(given.client(), async () => {
      assert.equal((await claim(other)).length, 1);
    }));
    await fire(other);
    assert.deepEqual(await claim(storage), []);
  });

  it("does not skip a new retry delay", async () => {
    await using given = await GivenFile.migrated();
    const other = given.storage();
    const storage = given.storage(lookingAhead(given.client(), async () => {
      const [row] = await claim(other);
      const settlement = { kind: "retryAt", delayMs: 60_000, error: "Error: away" } as const;
      assert.deepEqual(await other.settle([{ fence: row!.fence, settlement }]), ["applied"]);
    }));
    await fire(other);
    assert.deepEqual(await claim(storage), []);
  });
});
