/**
 * A stand-in for JSR. It receives the real upload of `deno publish`, and converts it by the rules of JSR's npm layer
 * (api/src/npm in jsr-io/jsr): one JavaScript file per module with its syntax unchanged, dependencies taken from the
 * import specifiers, and no executable, alias, peer or optional dependency. It generates no declarations.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { transform } from "esbuild";
import { readText } from "../architecture/source_files.ts";
import { run, workspace } from "./project.ts";

const NPM_SPECIFIER = /"npm:\/?(@?[^@"]+)@([^/"]+)([^"]*)"/g;

/** Returns the path of the npm tarball. Fails if JSR would have to choose between two versions of a package. */
export async function packAsJsr(repository: string): Promise<string> {
  const folder = join(workspace, "package");
  mkdirSync(folder);
  writeFileSync(join(workspace, "upload.tgz"), await captureUpload(repository));
  await run(folder, "tar", "-xzf", "../upload.tgz");

  const dependencies: Record<string, string> = {};
  for (const file of globSync(join(folder, "**/*.ts"))) {
    const source = readFileSync(file, "utf8").replace(NPM_SPECIFIER, (_, name, range, subpath) => {
      assert.equal(dependencies[name] ??= range, range, `JSR would keep only one version of ${name}`);
      return `"${name}${subpath}"`;
    });
    const { code } = await transform(source, { loader: "ts" });
    writeFileSync(file.replace(/\.ts$/, ".js"), code.replace(/((?:from |import[ (])"\.[^"]+)\.ts"/g, '$1.js"'));
  }
  const { version, exports } = JSON.parse(readText("deno.json").replaceAll('.ts"', '.js"'));
  const manifest = { name: "@jsr/owed__outbox", version, type: "module", dependencies, exports };
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
  await run(workspace, "tar", "-czf", "jsr.tgz", "package");
  return join(workspace, "jsr.tgz");
}

/** Runs the release workflow's command against a local server. */
async function captureUpload(repository: string): Promise<Uint8Array> {
  const checkout = join(workspace, "release");
  await run(workspace, "git", "clone", repository, checkout);
  let upload: Uint8Array | undefined;
  await using server = createServer(async (request, response) => {
    if (request.method === "POST") upload = await buffer(request);
    else if (request.url!.includes("/versions/")) response.statusCode = 404;
    response.end(JSON.stringify({ id: "1", status: "success", error: null }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const registry = `JSR_URL=http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const [command] = /(?<=run: ).*deno publish.*/.exec(readText(".github/workflows/publish.yml"))!;
  // `deno task check` checks the types.
  const flags = ["--token=test", "--no-provenance", "--no-check", "--allow-slow-types"];
  await run(checkout, "env", registry, "sh", "-c", [command, ...flags].join(" "));
  assert.ok(upload, "deno publish uploaded nothing");
  return upload;
}
