import assert from "node:assert/strict";
import { it } from "node:test";
import { expandVariables, parseEnvFile } from "../../../src/cli/env_syntax.ts";

const expanded = (text: string) => [...expandVariables(parseEnvFile(text), () => undefined)];
const variablesOf = (text: string) => Object.fromEntries(expanded(text).map(([name, { value }]) => [name, value]));

it("reads a value without taking the next line", () => {
  const values = {
    "": "",
    " \t": "",
    " # unset": "",
    '""': "",
    "a b=c  # note": "a b=c",
    "it's": "it's",
    '"a#b" # "note"': "a#b",
    '"a\\nb"': "a\nb",
    '"a\r\nb"': "a\nb",
    "'a\\nb'": "a\\nb",
    "`'a\"`": "'a\"",
    "a\u00a0": "a",
  };
  for (const [written, value] of Object.entries(values)) {
    assert.deepEqual(variablesOf(`A=${written}\nexport B="next"`), { A: value, B: "next" }, written);
  }
});

it("numbers malformed lines, and reads the others", () => {
  const text = ["# note", "A='two", "lines' # note", "set B=1", "C 1", 'D="closed"', "", "F"].join("\n");
  assert.deepEqual(parseEnvFile(text).malformedLines, [4, 5, 8]);
  assert.deepEqual(variablesOf(text), { A: "two\nlines", D: "closed" });
});

it("expands each value by its own quotes", () => {
  assert.deepEqual(variablesOf("A='${C}'\nB=${C}\nC=c"), { A: "${C}", B: "c", C: "c" });
});

it("ignores the quotes of an assignment that is commented out", () => {
  assert.deepEqual(variablesOf("C=c\n# A='${C}'\nA=${C}"), { A: "c", C: "c" });
});

it("does not let an open quote swallow later lines", () => {
  for (const text of ['B=old\nA="open\nB="new"', "B=old\nA='open\nB=new\n# it's new"]) {
    assert.deepEqual([variablesOf(text), parseEnvFile(text).malformedLines], [{ B: "new" }, [2]], text);
  }
});

it("never cuts a value off at a quote", () => {
  for (const text of ['A="postgres://db/"shop', "A='postgres://db/'${NAME}", 'A="a" B="b"']) {
    assert.deepEqual([variablesOf(text), parseEnvFile(text).malformedLines], [{}, [1]], text);
  }
  assert.deepEqual(variablesOf('A="a\\"b"'), { A: 'a\\"b' });
});

it("reads a value as long as a bundle of certificates", () => {
  const value = "a".repeat(100_000);
  assert.equal(variablesOf(`A="${value}"`).A, value);
});

it("skips a value whose quote is never closed", () => {
  const { assignments, malformedLines } = parseEnvFile('A=a\nB="open');
  assert.deepEqual([[...assignments.keys()], malformedLines], [["A"], [2]]);
});

it("marks the values that depend on an unknown reference", () => {
  const text = "A=${UNSET}\nB=b${A}\nC=${E:-c}\nD='${UNSET}'\nE=e\nF=${D}${E}\nG=${G}";
  const incomplete = expanded(text).flatMap(([name, { isIncomplete }]) => isIncomplete ? name : []);
  assert.deepEqual(incomplete.sort(), ["A", "B", "C", "G"]);
});
