/** Checks the current code against the baseline's user docs, which it reads from git. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { checkApi } from "../../suite/compatibility/documented/api.ts";
import { BREAKS } from "../../suite/compatibility/documented/breaks.ts";
import { compile } from "../../suite/compatibility/documented/compiler.ts";
import { checkExampleOutput, checkExampleTypes } from "../../suite/compatibility/documented/examples.ts";
import { checkJsonOutput } from "../../suite/compatibility/documented/json_output.ts";
import { readManual } from "../../suite/compatibility/documented/manual.ts";
import {
  checkCommands,
  checkMetrics,
  checkRoutes,
  checkVariables,
} from "../../suite/compatibility/documented/operations.ts";
import { faultyBreaks, type Results, unlistedFailures } from "../../suite/compatibility/documented/verdict.ts";
import { BASELINE } from "../../suite/compatibility/releases.ts";
import { root } from "../../support/doc_pages.ts";
import { releasedSource, skipWithout } from "../../support/released_source.ts";
import { readText } from "../../support/source_files.ts";

/** Subjects that each kind of check must find, or it has misread the docs. */
const SAMPLES = {
  "exports, options and members": [
    "@owed/outbox/testing drainOutbox",
    "@owed/outbox receiver option batch.linger",
    "@owed/outbox DeliveryContext causationId",
    "@owed/outbox Outbox joining",
  ],
  "commands and flags": ["owed backfill --no-wait", "owed messages discard", "owed status --json", "owed --env-file"],
  "JSON keys of commands": ["JSON of dead"],
  "environment variables": ["variable OWED_PORT"],
  "routes": ["GET /healthz", "POST /deliver"],
  "metrics": ["metric owed_deliveries_total label outcome"],
  "types of examples": ["types of README.md:19 owed"],
  "output of examples": ["output of README.md:19 owed", "program of README.md"],
};
type Kind = keyof typeof SAMPLES;

async function checkAll(): Promise<Record<Kind, Results>> {
  using source = releasedSource(BASELINE.commit);
  const manual = readManual(source.folder);
  const [released, current] = [compile(source.folder, manual.examples), compile(root, manual.examples)];
  return {
    "exports, options and members": checkApi(manual, released, current),
    "commands and flags": checkCommands(manual),
    "JSON keys of commands": await checkJsonOutput(manual),
    "environment variables": checkVariables(manual),
    "routes": await checkRoutes(manual),
    "metrics": await checkMetrics(manual),
    "types of examples": checkExampleTypes(manual, released, current),
    "output of examples": await checkExampleOutput(manual),
  };
}

function assertNone(faults: readonly string[]): void {
  assert.ok(faults.length === 0, faults.join("\n\n"));
}

const skip = skipWithout(BASELINE.commit);
const results = skip ? undefined : await checkAll();

for (const kind of Object.keys(SAMPLES) as Kind[]) {
  it(`the ${kind} in the docs of ${BASELINE.release} still hold`, { skip }, () => {
    assertNone(unlistedFailures(results![kind], BREAKS));
    assert.deepEqual(SAMPLES[kind].filter((subject) => !results![kind].has(subject)), [], "The check missed these");
  });
}

it("each deliberate break is in the changelog, and still breaks something", { skip }, () => {
  const all = new Map(Object.values(results!).flatMap((ofKind) => [...ofKind]));
  assertNone(faultyBreaks(all, BREAKS, readText("CHANGELOG.md")));
});
