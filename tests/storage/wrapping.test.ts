import assert from "node:assert/strict";
import { it } from "node:test";
import { GivenFile } from "./sqlite/given.ts";

/** Copies the fields, and binds the methods of the direct prototype. */
function forwarding<T extends object>(target: T): T {
  const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(target)).map((name) => {
    const value: unknown = Reflect.get(target, name);
    return [name, typeof value === "function" ? value.bind(target) : value];
  });
  return { ...target, ...Object.fromEntries(methods) };
}

it("a wrapper that forwards the methods of the direct prototype gets the shared ones too", async () => {
  await using given = await GivenFile.migrated();
  const storage = given.storage();
  assert.equal((await forwarding(storage).health()).owed, 0);
  assert.deepEqual(await forwarding(storage.operations).failed({ limit: 1 }), []);
  assert.deepEqual(await forwarding(storage.inbox).dead({ limit: 1 }), []);
});
