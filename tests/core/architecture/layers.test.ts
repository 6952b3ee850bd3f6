import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Import, importsOf, packageOf, readText, sourceFiles } from "../../support/source_files.ts";

// The table in docs/contributing/architecture.md is the rule: "| `folder` | purpose | `allowed`, `folders` |".
const allowed = new Map(
  [...readText("docs/contributing/architecture.md").matchAll(/^\| `([a-z/]+|\w+\.ts)` +\|[^|]+\|([^|]+)\|$/gm)].map((
    [, folder, imports],
  ) => [folder!, [...imports!.matchAll(/`([^`]+)`/g)].map(([, name]) => name!)]),
);
const FOUNDATION = ["declaration", "storage/contract", "storage/connection", "storage/sql", "core.ts"];

// The files that may import each package. `onlyDynamic` packages are loaded on demand, so users need not install them.
const packages: Record<string, { where: string | string[]; onlyDynamic?: true }> = {
  // The library asks for loggers in one place; only the command, which owns its process, configures them.
  "@logtape/logtape": { where: ["src/util/log.ts", "src/cli/logging.ts"] },
  "postgres": { where: "src/storage/postgres/", onlyDynamic: true },
  "pg": { where: "src/cli/", onlyDynamic: true },
  "mysql2": { where: "src/cli/", onlyDynamic: true },
  "@libsql/client": { where: "src/cli/", onlyDynamic: true },
  "@optique/core": { where: "src/cli/" },
  "@optique/run": { where: "src/cli/" },
  "string-width": { where: "src/cli/" },
  "wrap-ansi": { where: "src/cli/" },
  "@opentelemetry/api": { where: "src/telemetry/" },
  "hono": { where: ["src/http/", "src/dashboard/"] },
  "@hono/node-server": { where: "src/http/" },
};

function folderOf(path: string): string {
  const parts = path.split("/").slice(1);
  if (["errors.ts", "version.ts"].includes(parts[0]!)) return "util";
  const backend = parts.slice(0, 2).join("/");
  return allowed.has(backend) ? backend : parts[0]!;
}

function mayImport(path: string, target: string): boolean {
  const [from, to] = [folderOf(path), folderOf(target)];
  // `Backend.queries` hands each feature the runner, so the contract must name its type.
  if (path === "src/storage/contract/backend.ts" && target === "src/storage/sql/runner.ts") return true;
  if (from === to || to === "util" || allowed.get(from)?.includes(to)) return true;
  return FOUNDATION.includes(to) && !/^(util|declaration|storage)/.test(from);
}

/** Why the import is forbidden, or undefined. */
function violation(path: string, { specifier, target, isDynamic }: Import): string | undefined {
  const edge = `${path} imports "${specifier}"`;
  if (target !== undefined) return target.startsWith("src/") && mayImport(path, target) ? undefined : edge;
  const name = packageOf(specifier);
  if (!name) return undefined;
  const rule = packages[name];
  if (!rule) return `${edge}: list the package in tests/core/architecture/layers.test.ts`;
  const locations = [rule.where].flat();
  if (!locations.some((location) => path.startsWith(location))) return `${edge}: only ${locations.join(" and ")} may`;
  if (rule.onlyDynamic && !isDynamic) return `${edge}: use await import()`;
}

describe("imports", () => {
  // `src/api` only lists the exports of mod.ts, so it is no layer, and no layer may import it.
  const files = sourceFiles("src").filter(({ path }) => !path.startsWith("src/api/"));
  const graph = new Map(
    [...files, ...sourceFiles("mod.ts", "src/api")].map((
      file,
    ) => [file.path, importsOf(file).flatMap(({ target }) => target ?? [])]),
  );

  it("follow the table in docs/contributing/architecture.md", () => {
    assert.deepEqual(files.flatMap((file) => importsOf(file).flatMap((edge) => violation(file.path, edge) ?? [])), []);
  });

  it("have a rule for exactly the folders that exist", () => {
    assert.deepEqual(
      [...new Set(files.map(({ path }) => folderOf(path)))].sort(),
      [...allowed.keys(), "core.ts"].sort(),
    );
  });

  it("form no cycle, type imports included", () => {
    const visited = new Set<string>();
    const cycles: string[] = [];
    const visit = (path: string, trail: string[]) => {
      if (trail.includes(path)) cycles.push([...trail.slice(trail.indexOf(path)), path].join(" -> "));
      if (visited.has(path)) return;
      visited.add(path);
      for (const target of graph.get(path) ?? []) visit(target, [...trail, path]);
    };
    for (const path of graph.keys()) visit(path, []);
    assert.deepEqual(cycles, []);
  });

  const reached = new Set(["mod.ts"]);
  for (const path of reached) for (const target of graph.get(path) ?? []) reached.add(target);

  // Each package adds to every start, and Jest's users must list one that has only ES modules in their configuration.
  it("of mod.ts reach no package but the logger", () => {
    const imports = sourceFiles("mod.ts", "src").filter(({ path }) => reached.has(path)).flatMap(importsOf);
    const names = new Set(imports.flatMap(({ specifier }) => packageOf(specifier) || []));
    assert.deepEqual([...names], ["@logtape/logtape"]);
  });

  it("of mod.ts reach no optional feature", () => {
    const optional = /^src\/(adapters|brokers|cli|dashboard|http|tasks|telemetry|storage\/(postgres|sqlite|mysql))\//;
    assert.deepEqual([...reached].filter((path) => optional.test(path)), []);
  });

  it("load the dashboard only on demand", () => {
    const outside = files.filter(({ path }) => folderOf(path) !== "dashboard").flatMap(importsOf);
    assert.deepEqual(outside.filter(({ target, isDynamic }) => target?.startsWith("src/dashboard/") && !isDynamic), []);
  });

  it("are rejected when they point upwards or load a driver eagerly", () => {
    assert.equal(mayImport("src/declaration/event.ts", "src/storage/contract/states.ts"), false);
    assert.equal(mayImport("src/firing/fire.ts", "src/delivery/pipeline.ts"), false);
    assert.equal(mayImport("src/outbox.ts", "src/storage/postgres/mod.ts"), false);
    assert.equal(mayImport("src/storage/sql/storage.ts", "src/storage/mysql/mod.ts"), false);
    assert.equal(mayImport("src/storage/mysql/mod.ts", "src/storage/sqlite/rows.ts"), false);
    assert.equal(mayImport("src/storage/contract/storage.ts", "src/storage/sql/runner.ts"), false);
    assert.equal(mayImport("src/util/clock.ts", "src/core.ts"), false);
    assert.equal(mayImport("src/delivery/pipeline.ts", "src/firing/scope.ts"), true);
    assert.match(
      violation("src/cli/main.ts", { specifier: "pg", target: undefined, isDynamic: false })!,
      /await/,
    );
  });
});
