import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { describe, it } from "node:test";
import { parseArguments } from "../../../src/cli/arguments.ts";
import { decodeText } from "../../../src/cli/decode_text.ts";
import { durationFromText } from "../../../src/util/duration.ts";

const ID = "01a22e0f-c2bc-70e3-9418-265663f1fc46";
const parse = (line: string) => parseArguments(line.split(" ")) as Record<string, unknown>;

describe("typed input", () => {
  it("reads durations with long, mixed and uppercase units", () => {
    assert.deepEqual(durationFromText(" 30 Days "), { days: 30 });
    assert.deepEqual(durationFromText("1.5w"), { weeks: 1.5 });
    for (const text of ["1h30m", "1H30M", "1 hour, 30 mins", "1 hr and 30 minutes"]) {
      assert.deepEqual(durationFromText(text), { hours: 1, minutes: 30 }, text);
    }
  });

  it("rejects ambiguous durations and dates", () => {
    for (
      const text of [
        "",
        "30",
        "1h30",
        "6M",
        "6M 2 days",
        "1 month",
        "1,500s",
        "-1d",
        "0s",
        "1h1h",
        `${"9".repeat(400)}d`,
      ]
    ) {
      assert.equal(durationFromText(text), undefined, text);
    }
    assert.throws(() => parse("prune --older-than 6M"), /Write minutes as "min"/);
    assert.throws(() => parse("events --since 01/02/2026"), /ISO date/);
  });

  it("ignores the case of commands, options, choices and ids, but not of names", () => {
    assert.deepEqual(
      parse("DEAD --Status=ORPHANED --fingerprint ABCDEF12"),
      parse("dead --status orphaned --fingerprint abcdef12"),
    );
    assert.deepEqual(parse("Messages DEAD --reason GIVENUP").reasons, ["givenUp"]);
    const { eventIds, receivers } = parse(`replay ./App.ts ${ID.toUpperCase()} --RECEIVER Mail`);
    assert.deepEqual([eventIds, receivers], [[ID], ["Mail"]]);
  });

  it("joins unquoted durations and timestamps", () => {
    assert.deepEqual(parse("prune --older-than 30 days ./app.ts"), parse("prune ./app.ts --older-than 30d"));
    const { since, until } = parse("messages dead --since 2026-03-01 --until 2026-03-01 14:30 +01:00");
    assert.deepEqual([since, until], [new Date("2026-03-01T00:00Z"), new Date("2026-03-01T13:30Z")]);
  });

  it("names the unknown command, wherever it is", () => {
    for (
      const line of [
        "rerun",
        "rerun ./app.ts",
        "rerun --json",
        "rerun --help",
        "./app.ts rerun",
        "messages rerun ./app.ts",
      ]
    ) {
      assert.throws(() => parse(line), /no command "rerun"/, line);
    }
    assert.deepEqual(parse("help dead"), parse("dead --help"));
  });
});

describe("saved input", () => {
  it("is UTF-8, with or without a byte order mark", () => {
    for (const text of ["7 é\r\n", "\ufeff7 é\r\n"]) assert.equal(decodeText(Buffer.from(text), "ids.txt"), "7 é\r\n");
  });

  it("is refused in another encoding", () => {
    for (const bytes of [Buffer.from("\ufeff7", "utf16le"), Buffer.from("7 é", "latin1")]) {
      assert.throws(() => decodeText(bytes, "ids.txt"), /Cannot read ids\.txt: it is not UTF-8/);
    }
  });
});
