import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { npmExports, npmTypes } from "../../../tools/exports.ts";
import { importsOf, packageOf, readText, sourceFiles } from "../../support/source_files.ts";

type Versions = Record<string, string>;
const manifest = JSON.parse(readText("package.json"));
const deno = JSON.parse(readText("deno.json"));
const optionalPeers = Object.keys(manifest.peerDependenciesMeta);
const requiredPeers = Object.entries<string>(manifest.peerDependencies).filter(([name]) =>
  !optionalPeers.includes(name)
);
const dependencies: Versions = { ...manifest.dependencies, ...Object.fromEntries(requiredPeers) };
const all: Versions = { ...dependencies, ...manifest.devDependencies };

describe("dependencies", () => {
  it("published versions are ranges, so that applications can share one copy", () => {
    const pinned = Object.keys(dependencies).filter((name) => !dependencies[name]!.includes("^"));
    assert.deepEqual(pinned, [], "Write ^x.y.z; the lockfiles keep the tested version");
  });

  it("required peers are also development dependencies, where Deno reads their range", () => {
    for (const [name, range] of requiredPeers) {
      // Deno cannot import a range with "||". With "*", a clone in a workspace shares the application's version.
      assert.equal(manifest.devDependencies[name], range.includes("||") ? "*" : range, name);
    }
  });

  it("drivers are optional peers of any version, so that installing owed neither adds nor upgrades one", () => {
    assert.deepEqual(optionalPeers, ["@libsql/client", "mysql2", "postgres"]);
    for (const name of optionalPeers) {
      assert.deepEqual([manifest.peerDependencies[name], manifest.dependencies[name]], ["*", undefined], name);
    }
  });

  it("every other version is exact", () => {
    const unpublished = Object.fromEntries(Object.entries(all).filter(([name]) => !(name in dependencies)));
    const manifests = ["tools", "tools/better_sqlite3", "bench/peers"]
      .map((folder) => JSON.parse(readText(`${folder}/package.json`)));
    const versions = [{ devDependencies: unpublished }, ...manifests].flatMap((each) =>
      Object.entries<string>({ ...each.dependencies, ...each.devDependencies })
    );
    const loose = versions.filter(([, version]) => !/^(npm:@?[^@]+@)?\d+\.\d+\.\d+(-[\w.]+)?$/.test(version));
    assert.deepEqual(loose, [], "Write the version that was tested, without a range");
  });

  it("both lockfiles match package.json, the only dependency list", () => {
    assert.equal(deno.imports, undefined, "Deno reads package.json: a second list would drift");
    const locks = {
      // Deno shortens ^2.0.0 to 2 and ^0.18.0 to 0.18, and writes ^0.18.1 as ~0.18.1.
      "deno.lock": (n: string, v: string) =>
        (v.startsWith("npm:") ? `"${v}"` : `"npm:${n}@${v}"`).replace(/\^(?:(\d+)\.0|(0\.\d+))\.0"/, '$1$2"').replace(
          "^0.",
          "~0.",
        ),
      "bun.lock": (n: string, v: string) => `"${n}": "${v}"`,
    };
    for (const [lock, entry] of Object.entries(locks)) {
      const text = readText(lock);
      const missing = Object.entries(all).filter(([name, version]) => !text.includes(entry(name, version)));
      assert.deepEqual(missing, [], `Run "deno install" and "bun install --lockfile-only" and commit ${lock}`);
    }
  });

  it("every imported package is declared in the right section", () => {
    const missing = (places: string[], listed: Versions) =>
      sourceFiles(...places).flatMap((file) =>
        importsOf(file).map(({ specifier }) => packageOf(specifier))
          .filter((name) => name && name !== manifest.name && !(name in listed)).map((name) => `${file.path}: ${name}`)
      );
    const published = missing(["mod.ts", "relay.ts", "src"], dependencies);
    // JSR would make a dependency of any other import of a driver. The build for JSR replaces this file.
    const driverTypes = ["src/storage/postgres/installed_driver.ts: postgres"];
    assert.deepEqual(published, driverTypes, "Add it to dependencies in package.json");
    // The framework tests quote the sources of applications, which install their own packages.
    const others = missing(["tests", "bench", "examples", "tools"], all).filter((line) =>
      !line.startsWith("tests/frameworks/")
    );
    assert.deepEqual(others, [], "Add it to devDependencies");
  });

  it("every declared package is imported", () => {
    const imported = new Set(
      sourceFiles("mod.ts", "relay.ts", "src", "tests", "bench", "examples", "tools")
        .flatMap((file) => importsOf(file).map(({ specifier }) => packageOf(specifier))),
    );
    // The build and the check run TypeScript as a program.
    const idle = Object.keys(all).filter((name) => !/^(@types\/|typescript$)/.test(name) && !imported.has(name));
    assert.deepEqual(idle, [], "Take it out of package.json");
  });

  it("deno.json and package.json have the same name and entry points", () => {
    const { name, version, license, exports } = manifest;
    assert.deepEqual(
      { name: deno.name, version: deno.version, license: deno.license, exports: npmExports(deno.exports) },
      { name, version, license, exports },
      'After changing the entry points in deno.json, run "deno task exports"',
    );
  });

  it("package.json names the types of every entry point for compilers that ignore exports", () => {
    const { types, typesVersions } = manifest;
    assert.deepEqual({ types, typesVersions }, npmTypes(deno.exports), 'Run "deno task exports"');
  });
});
