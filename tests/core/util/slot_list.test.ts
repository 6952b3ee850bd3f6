import assert from "node:assert/strict";
import { it } from "node:test";
import { SlotList } from "../../../src/util/slot_list.ts";

it("a reused slot cannot be freed by its previous owner", () => {
  const list = new SlotList<{ readonly name: string }>();
  const [first, second, third] = ["first", "second", "third"].map((name) => ({ name }));
  const place = list.add(first!);
  list.add(second!);
  assert.ok(list.delete(place, first!));
  assert.equal(list.add(third!), place);
  assert.equal(list.delete(place, first!), false);
  assert.deepEqual([...list], [third, second]);
  assert.equal(list.size, 2);
});

it("allows removal during iteration", () => {
  const list = new SlotList<{ place: number }>();
  for (const one of [{ place: 0 }, { place: 0 }, { place: 0 }]) one.place = list.add(one);
  let seen = 0;
  for (const one of list) {
    seen++;
    list.delete(one.place, one);
  }
  assert.deepEqual([seen, list.size], [3, 0]);
});
