import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { listen } from "./jsr.ts";
import { root, run } from "./project.ts";

describe("deno task publish", () => {
  for (const mistake of ["--dryrun", "-- --dry-run", "dry-run", "-dry-run", "--dry-run=false", "--token --dry-run"]) {
    it(`refuses "${mistake}" before it contacts the registry`, async () => {
      let requests = 0;
      const registry = await listen((_, response) => {
        requests++;
        response.writeHead(403).end();
      });
      using cleanup = new DisposableStack();
      cleanup.defer(registry.close);

      const publishing = run(root, "env", `JSR_URL=${registry.url}`, "deno", "task", "publish", ...mistake.split(" "));
      await assert.rejects(publishing, /Nothing was published: [^]*Usage: deno task publish/);
      assert.equal(requests, 0);
    });
  }
});
