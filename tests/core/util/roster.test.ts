import assert from "node:assert/strict";
import { it } from "node:test";
import { Roster } from "../../../src/util/roster.ts";

it("a reused slot cannot be freed by its previous owner", () => {
  const roster = new Roster<{ readonly name: string }>();
  const [first, second, third] = ["first", "second", "third"].map((name) => ({ name }));
  const place = roster.add(first!);
  roster.add(second!);
  assert.ok(roster.delete(place, first!));
  assert.equal(roster.add(third!), place);
  assert.equal(roster.delete(place, first!), false);
  assert.deepEqual([...roster], [third, second]);
  assert.equal(roster.size, 2);
});

it("allows removal during iteration", () => {
  const roster = new Roster<{ place: number }>();
  for (const one of [{ place: 0 }, { place: 0 }, { place: 0 }]) one.place = roster.add(one);
  let seen = 0;
  for (const one of roster) {
    seen++;
    roster.delete(one.place, one);
  }
  assert.deepEqual([seen, roster.size], [3, 0]);
});
