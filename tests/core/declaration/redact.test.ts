import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { event } from "../../../src/declaration/event.ts";
import { redact, REDACTED } from "../../../src/declaration/redact.ts";

const shown = (payload: unknown, ...paths: string[]) => redact(event("x", { private: paths }), payload);

describe("private paths", () => {
  it("are replaced, and everything else is shown", () => {
    const payload = { name: "Ann", card: { number: "4111", month: 1 } };
    assert.deepEqual(shown(payload, "card.number", "name"), { name: REDACTED, card: { number: REDACTED, month: 1 } });
  });

  it("reach into every element of a list", () => {
    assert.deepEqual(shown({ lines: [{ name: "a", n: 1 }, { n: 2 }, "text", null] }, "lines[].name"), {
      lines: [{ name: REDACTED, n: 1 }, { n: 2 }, "text", null],
    });
    assert.deepEqual(shown({ tags: ["a", "b"] }, "tags[]"), { tags: [REDACTED, REDACTED] });
    assert.deepEqual(shown({ grid: [[{ x: 1 }], []] }, "grid[][].x"), { grid: [[{ x: REDACTED }], []] });
    assert.deepEqual(shown([{ name: "a" }], "[].name"), [{ name: REDACTED }]);
    assert.deepEqual(shown({ lines: ["a", "b"] }, "lines.1"), { lines: ["a", REDACTED] });
  });

  it("accept the common spellings, at any depth of lists", () => {
    const guest = (passport: string) => ({ passport, name: "Ann" });
    const trip = (passport: string) => ({ guests: [guest(passport), [guest(passport)], null] });
    const lists = ["", "[]", ".[]", "[*]", "[ * ]", ".*", ".$[]", ".$", "[:]", "[i]", "[?(@.name)]", "?", ".", ".**"];
    const paths = [
      ...lists.flatMap((list) => [`guests${list}.passport`, `$.guests${list}.passport`]),
      ...["$..passport", "**.passport", "*.passport", `$['guests'][*]["passport"]`, "guests[][passport]"],
      ...["/guests/*/passport", "guests/passport", " guests.passport\n"],
    ];
    for (const path of paths) assert.deepEqual(shown(trip("X1"), path), trip(REDACTED), path);
  });

  it("select one element by index", () => {
    for (const path of ["list[1].a", "list.1.a", "/list/1/a", "list[-1].a"]) {
      assert.deepEqual(shown({ list: [{ a: 1 }, { a: 2 }] }, path), { list: [{ a: 1 }, { a: REDACTED }] }, path);
    }
    assert.deepEqual(shown([[1, 2], [3, 4]], "[0][1]"), [[1, REDACTED], [3, 4]]);
    assert.deepEqual(shown({ pay: [{ 2026: 1 }] }, "pay.2026"), { pay: [{ 2026: REDACTED }] });
  });

  it("match keys that look like path syntax", () => {
    for (const key of ["a[0]", "a[*]", "a[", "$", "$ref", "/", "a/b", " a", " ", "a?", "['a']", "user.email"]) {
      assert.deepEqual(shown({ [key]: 1, other: 2 }, key), { [key]: REDACTED, other: 2 }, key);
      assert.deepEqual(shown({ in: { [key]: 1, other: 2 } }, `in.${key}`), { in: { [key]: REDACTED, other: 2 } }, key);
    }
    assert.deepEqual(shown({ "a.b": 1, a: { b: 2 } }, '["a.b"]'), { "a.b": REDACTED, a: { b: 2 } });
    assert.deepEqual(shown({ $: { id: 1 }, id: 2 }, "$.id"), { $: { id: REDACTED }, id: 2 });
  });

  it("leave values such as dates intact", () => {
    assert.deepEqual(shown({ at: new Date(0), a: 1 }, "**.a", "at.b"), { at: new Date(0), a: REDACTED });
  });

  it("hide whole parts, and the payload as a whole", () => {
    assert.deepEqual(shown({ card: { number: "4111" } }, "card"), { card: REDACTED });
    assert.deepEqual(shown({ lines: [1, 2] }, "lines"), { lines: REDACTED });
    assert.equal(shown({ a: 1 }, "."), REDACTED);
  });

  it("are ignored if they match nothing", () => {
    const payload = { card: null, lines: { name: "a" }, list: [1], text: "t" };
    for (const path of ["card.number", "lines[].name", "list.length", "text.length", "toString", "nothing.at.all"]) {
      assert.deepEqual(shown(payload, path), payload);
    }
  });

  it("do not mutate the payload", () => {
    const payload = Object.freeze({ card: Object.freeze({ number: "4111" }), list: Object.freeze([1]) });
    shown(payload, "card.number", "list[]");
    assert.deepEqual(payload, { card: { number: "4111" }, list: [1] });
  });

  it("treat prototype-related keys as plain keys", () => {
    const payload = JSON.parse('{"__proto__": {"number": "4111"}, "a": 1}');
    const result = shown(payload, "__proto__.number") as object;
    assert.equal(JSON.stringify(result), `{"__proto__":{"number":"${REDACTED}"},"a":1}`);
  });

  it("hide nothing if there are none or the event is unknown", () => {
    assert.deepEqual(redact(event("x"), { a: 1 }), { a: 1 });
    assert.deepEqual(redact(undefined, { a: 1 }), { a: 1 });
  });

  it("are validated when the event is declared", () => {
    for (const paths of [["a", ""], [1], "card", { card: true }, [["a"]]]) {
      assert.throws(() => event("x", { private: paths as never }), /event "x": private must be a list of paths/);
    }
  });
});
