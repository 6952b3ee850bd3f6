import assert from "node:assert/strict";
import { it } from "node:test";
import { expandVariables, parseEnvFile } from "../../../src/cli/env_syntax.ts";

const variablesOf = (text: string) => Object.fromEntries(expandVariables(parseEnvFile(text), () => undefined));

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
    '"a\\"b"': 'a\\"b',
    '"C:\\data\\"': "C:\\data\\",
    "'a\\nb'": "a\\nb",
    "`'a\"`": "'a\"",
    "\u00a0a\u00a0": "a",
  };
  for (const [written, value] of Object.entries(values)) {
    assert.deepEqual(variablesOf(`A=${written}\nexport\tB="next"`), { A: value, B: "next" }, written);
  }
});

it("numbers malformed lines, and reads the others", () => {
  const text = ["# note", "A='two", "lines'", "set B=1", 'C="open', 'D="closed"', "E: 1", "", "F"].join("\n");
  assert.deepEqual(parseEnvFile(text).malformedLines, [4, 5, 7, 9]);
  assert.deepEqual(variablesOf(text), { A: "two\nlines", D: "closed" });
});

it("expands each value by its own quotes", () => {
  assert.deepEqual(variablesOf("A='${C}'\nB=${C}\nC=c"), { A: "${C}", B: "c", C: "c" });
});
