/**
 * Compares the install size and import time of the packed library with pg-boss's, each with its Postgres driver.
 *
 * Usage: deno run -A bench/import.ts [rounds]
 * @module
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { VERSION } from "../src/version.ts";
import { nodePath } from "../tests/support/node.ts";
import { bunPath, installTools } from "../tools/install.ts";
import { installedBytes } from "./harness/installed_bytes.ts";
import { median } from "./harness/statistics.ts";
import peers from "./peers/package.json" with { type: "json" };

const MEASURE = `
const cpu = process.cpuUsage(), start = performance.now();
await import(\`./\${process.argv[2]}\`);
const elapsed = performance.now() - start, { user, system } = process.cpuUsage(cpu);
console.log(JSON.stringify({ elapsed, CPU: (user + system) / 1000 }));`;

const rounds = Number(process.argv[2] ?? 21);
if (!Number.isInteger(rounds) || rounds < 1) throw new RangeError("Expected a positive number of rounds");
installTools();
const runtimes = { Node: [nodePath()], Deno: [Deno.execPath(), "run", "-A"], Bun: [bunPath] };
// npm chooses versions by their `engines`, so it must run on a supported Node.
process.env.PATH = `${dirname(nodePath())}${delimiter}${process.env.PATH}`;

const workspace = mkdtempSync(join(tmpdir(), "owed-import-"));
try {
  run(workspace, ["npm", "pack", fileURLToPath(new URL("..", import.meta.url))]);
  const tarball = join(workspace, `owed-outbox-${VERSION}.tgz`);
  const owed = install("owed", [tarball, "postgres@3"], ["@owed/outbox", "@owed/outbox/postgres", "postgres"]);
  const boss = install("pg-boss", [`pg-boss@${peers.dependencies["pg-boss"]}`], ["pg-boss"]);

  console.log("| Figure | owed | pg-boss | Ratio |\n| --- | ---: | ---: | ---: |");
  printRow("Install, MB", [[installedBytes(owed) / 1e6, installedBytes(boss) / 1e6]]);
  for (const [name, command] of Object.entries(runtimes)) {
    // Deno would load a literal specifier before the clock starts.
    const measure = (cwd: string): { elapsed: number; CPU: number } =>
      JSON.parse(run(cwd, [...command, "measure.js", "imports.js"]));
    // The first round fills the runtime's caches.
    const pairs = Array.from({ length: rounds + 1 }, () => [measure(owed), measure(boss)] as const).slice(1);
    for (const time of ["elapsed", "CPU"] as const) {
      printRow(`${name}, ${time} ms`, pairs.map(([ours, theirs]) => [ours[time], theirs[time]]));
    }
  }
} finally {
  rmSync(workspace, { recursive: true, force: true });
}

function install(name: string, packages: readonly string[], imports: readonly string[]): string {
  const folder = join(workspace, name);
  mkdirSync(folder);
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  writeFileSync(join(folder, "imports.js"), imports.map((specifier) => `import "${specifier}";\n`).join(""));
  writeFileSync(join(folder, "measure.js"), MEASURE);
  run(folder, ["npm", "install", "--omit=optional", "--no-audit", ...packages]);
  return folder;
}

function run(cwd: string, [command, ...args]: readonly string[]): string {
  return execFileSync(command!, args, { cwd, encoding: "utf8", stdio: "pipe" });
}

function printRow(figure: string, pairs: readonly (readonly [number, number])[]): void {
  const medians = [0, 1].map((side) => median(pairs.map((pair) => pair[side]!)).toFixed(1));
  const ratio = median(pairs.map(([ours, theirs]) => ours / theirs));
  console.log(`| ${figure} | ${medians.join(" | ")} | ${ratio.toFixed(2)} |`);
}
