import assert from "node:assert/strict";
import { it } from "node:test";
import { readRecording, releases } from "../../suite/compatibility/releases.ts";
import { breakingChanges, recordTypes, type Shape } from "../../suite/compatibility/type_shapes.ts";

for (const release of releases) {
  it(`the types of ${release} keep their members, and those that users supply gain no required member`, () => {
    const lines = readRecording(release, "types.jsonl").trim().split("\n");
    assert.deepEqual(breakingChanges(new Map<string, Shape>(lines.map((line) => JSON.parse(line)))), []);
  });
}

it("Storage and its parts have no member that 0.3.0 lacks; new methods belong on Backend", () => {
  function membersOf(shapes: readonly [string, Shape][]): string[] {
    return shapes.filter(([key]) => /^\. type Storage\w*$/.test(key))
      .flatMap(([key, shape]) => Object.keys((shape as { members: object }).members).map((name) => `${key}.${name}`))
      .sort();
  }
  const released = readRecording("0.3.0", "types.jsonl").trim().split("\n").map((line) => JSON.parse(line));
  assert.ok(membersOf(released).includes(". type StorageOperations.retry?"));
  assert.deepEqual(membersOf(recordTypes()), membersOf(released));
});
