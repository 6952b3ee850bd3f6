import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { it } from "node:test";
import { shellWord } from "../../../src/util/command_line.ts";
import { requote } from "../../../src/util/requote.ts";

it("plain sh reads back a quoted word that has no control character", () => {
  const words = ["Ben & Jerry's", "Macy's (EU)", "it's $(echo EXECUTED)", "back\\'slash", "#1001", ""];
  const { stdout } = spawnSync("sh", ["-c", `printf '%s\\n' ${words.map(shellWord).join(" ")}`], { encoding: "utf8" });
  assert.deepEqual(stdout.split("\n").slice(0, -1), words);
});

it("a sentence gets a shell's quotes for its names, and not for quotations in a reason", () => {
  const rest =
    ` is paused until resumed: they said "don't retry!" and "stop". The event "Black Friday!" costs $5 per "call" now`;
  assert.equal(requote(`target "a$b" of receiver "c!"${rest}`), `target 'a$b' of receiver 'c!'${rest}`);
  assert.equal(requote(`lane "a"${rest}; target "$b" is paused`), `lane "a"${rest}; target '$b' is paused`);
  assert.equal(
    requote('2 deliveries are dead, for "a$b" (1), "c" (1)'),
    `2 deliveries are dead, for 'a$b' (1), "c" (1)`,
  );
});
