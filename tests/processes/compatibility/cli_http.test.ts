import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Observations, observeCli, observeHttp } from "../../suite/compatibility/observe.ts";
import { readRecording, releases } from "../../suite/compatibility/releases.ts";

function missing(released: Observations, current: Observations): string[] {
  return Object.entries(released).flatMap(([subject, facts]) =>
    // A key that was null has no recorded type, so any type matches.
    facts.filter((fact) => !current[subject]?.some((found) => found === fact || found.startsWith(`${fact} `))).map((
      fact,
    ) => `${subject}: expected ${fact}`)
  );
}

for (const release of releases) {
  describe(`interfaces of ${release}`, () => {
    it("the CLI keeps its commands, flags, exit codes and JSON keys", async () => {
      assert.deepEqual(missing(JSON.parse(readRecording(release, "cli.json")), await observeCli(release)), []);
    });

    it("the HTTP app keeps its routes, JSON keys, metrics and labels", async () => {
      assert.deepEqual(missing(JSON.parse(readRecording(release, "http.json")), await observeHttp(release)), []);
    });
  });
}
