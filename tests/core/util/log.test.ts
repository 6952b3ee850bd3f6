import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { configure, getJsonLinesFormatter, reset } from "@logtape/logtape";
import type { Properties } from "../../../src/util/console_log.ts";
import { logger } from "../../../src/util/log.ts";

/** Logs a warning, and returns what LogTape's JSON formatter makes of it. */
async function logged(template: string, properties: Properties): Promise<{ message: string; properties: Properties }> {
  const lines: string[] = [];
  const format = getJsonLinesFormatter();
  await configure({
    reset: true,
    sinks: { lines: (record) => void lines.push(format(record)) },
    loggers: [{ category: ["owed"], sinks: ["lines"] }, { category: ["logtape", "meta"], sinks: [] }],
  });
  try {
    logger(["relay"]).warn(template, properties);
  } finally {
    await reset();
  }
  return JSON.parse(lines[0]!);
}

describe("prose in a log record", () => {
  it("is not quoted like a value, and stays among the properties", async () => {
    const given = { receiver: "points", what: 'missed 3 "order.placed" events', command: "owed backfill --dry-run" };
    const { message, properties } = await logged("receiver {receiver} {what}. Run `{command}`", given);
    assert.equal(message, 'receiver "points" missed 3 "order.placed" events. Run `owed backfill --dry-run`');
    assert.deepEqual(properties, given);
  });

  it("keeps its braces, which are no placeholders", async () => {
    const warning = "set { ssl: { ca }} for {receiver}";
    assert.equal((await logged("{warning}", { warning, receiver: "points" })).message, warning);
    assert.equal((await logged("{reason}", { reason: "unexpected }" })).message, '"unexpected }"');
  });

  it("is quoted if it could forge a line", async () => {
    assert.equal((await logged("stopped: {reason}", { reason: "one\ntwo" })).message, 'stopped: "one\\ntwo"');
  });
});
