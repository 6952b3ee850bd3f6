import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryPoints } from "../../suite/compatibility/entry_points.ts";
import { readRecording, releases } from "../../suite/compatibility/releases.ts";

for (const release of releases) {
  describe(`exports of ${release}`, () => {
    const released: Record<string, object> = JSON.parse(readRecording(release, "exports.json"));
    for (const [entryPoint, values] of Object.entries(released)) {
      it(`entry point "${entryPoint}" exports every released value`, async () => {
        const url = entryPoints[entryPoint];
        assert.ok(url, `deno.json no longer exports "${entryPoint}"`);
        const module = await import(url.href);
        assert.deepEqual(Object.fromEntries(Object.keys(values).map((name) => [name, typeof module[name]])), values);
      });
    }
  });
}
