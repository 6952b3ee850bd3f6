/**
 * Compares the built package with a baseline, each with its Postgres driver. Deno gets the unpacked archive, as in the
 * manual.
 *
 * - `release`: bundle size, install size, and starting a process that fires once, against release 0.9.0.
 * - `pg-boss`: install size, start-up and type checking.
 *
 * Usage: deno run -A bench/import.ts [rounds] [release | pg-boss]
 * @module
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import manifest from "../package.json" with { type: "json" };
import { VERSION } from "../src/version.ts";
import { startPostgres } from "../tests/support/postgres_server.ts";
import { bunPath, installTools } from "../tools/install.ts";
import { installedBytes } from "./harness/installed_bytes.ts";
import { median } from "./harness/statistics.ts";
import peers from "./peers/package.json" with { type: "json" };

const POSTGRES_URL = "postgres://127.0.0.1/unused";

/** Equal applications. Running one only loads its imports, because nothing calls `main`. */
const OWED_APP = `import { createOutbox, event, fire, receiver, runRelay } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import postgres from "postgres";
export async function main() {
  const Placed = event<{ id: number }>("placed");
  const receivers = [receiver(Placed, "mail", ({ id }) => console.log(id))];
  const outbox = createOutbox({ storage: postgresStorage("${POSTGRES_URL}", { driver: postgres }), receivers });
  await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
  await runRelay(outbox);
}`;
const BOSS_APP = `import { PgBoss } from "pg-boss";
export async function main() {
  const boss = await new PgBoss("${POSTGRES_URL}").start();
  await boss.send("placed", { id: 1 });
  await boss.work<{ id: number }>("placed", async ([job]) => console.log(job.data.id));
}`;

/** Prints the CPU time of its whole process, which other work on the machine disturbs less than elapsed time. */
const FIRING_APP = `import process from "node:process";
import { createOutbox, event, fire, receiver } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import postgres from "postgres";
const Placed = event<{ id: number }>("orders.placed");
const storage = postgresStorage(process.argv[2], { driver: postgres, schema: process.argv[3] });
const outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => {})] });
if (process.argv[4] === "migrate") await storage.migrate();
await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
await outbox.close();
const { user, system } = process.cpuUsage();
process.stdout.write(String((user + system) / 1000));`;

const MAIN_JOB = `export { createOutbox, deliverPending, event, fire, receiver } from "./mod.ts";
export { postgresStorage } from "./src/storage/postgres/mod.ts";`;

const RELEASE = { version: "0.9.0", commit: "e3d46f8c" };
const POSTGRES_JS = "postgres@4";
const RUNTIMES = { Deno: [Deno.execPath(), "run", "-A"], Bun: [bunPath], Node: ["node"] };
const BOSS = `pg-boss@${peers.dependencies["pg-boss"]}`;
const root = fileURLToPath(new URL("..", import.meta.url));
const archive = join(root, `owed-${VERSION}.tar.gz`);

const rounds = Number(process.argv[2] ?? 21);
if (!Number.isInteger(rounds) || rounds < 1) throw new RangeError("Expected a positive number of rounds");
const COMPARISONS = { "release": compareWithRelease, "pg-boss": compareWithPgBoss };
const chosen = Object.entries(COMPARISONS).filter(([name]) => name === (process.argv[3] ?? name));
if (chosen.length === 0) throw new RangeError(`The baseline must be one of ${Object.keys(COMPARISONS).join(", ")}`);
installTools();

const workspace = mkdtempSync(join(tmpdir(), "owed-import-"));
try {
  run(root, ["npm", "run", "package"]);
  for (const [, compare] of chosen) await compare();
} finally {
  rmSync(workspace, { recursive: true, force: true });
}

async function compareWithRelease(): Promise<void> {
  const release = join(workspace, "release");
  mkdirSync(release);
  run(root, ["git", "archive", `--output=${release}.tar`, RELEASE.commit]);
  run(release, ["tar", "-xf", `${release}.tar`]);
  run(release, ["npm", "run", "package"]);
  const archives = [archive, join(release, `owed-${RELEASE.version}.tar.gz`)] as const;
  const withNpm = both(archives, (archive) => installWithNpm(FIRING_APP, [archive, POSTGRES_JS]));
  const withDeno = both(archives, (archive) => installWithDeno(FIRING_APP, archive));

  printHeader(RELEASE.version);
  printRow("Minified bundle without other packages, kB", [[await bundledKb(root), await bundledKb(release)]]);
  printRow("Install with postgres.js, MB", [both(withNpm, installedMb)]);

  await using server = await startPostgres(18);
  for (const [name, runtime] of Object.entries(RUNTIMES)) {
    const projects = name === "Deno" ? withDeno : withNpm;
    // Each version has the tables that its own migrations make.
    const fireOnce = (cwd: string, ...args: string[]) =>
      timed(cwd, [...runtime, "app.ts", server.url, `owed_${projects.indexOf(cwd)}`, ...args]);
    // This also fills the runtime's caches.
    for (const cwd of projects) fireOnce(cwd, "migrate");
    const pairs = Array.from({ length: rounds }, () => both(projects, fireOnce));
    printRow(`${name}: start and fire once, ms`, pairs.map((pair) => both(pair, ({ elapsedMs }) => elapsedMs)));
    printRow(`${name}: start and fire once, CPU ms`, pairs.map((pair) => both(pair, ({ output }) => Number(output))));
  }
}

function compareWithPgBoss(): void {
  const withNpm = [installWithNpm(OWED_APP, [archive, POSTGRES_JS]), installWithNpm(BOSS_APP, [BOSS])] as const;
  const bossWithDeno = createProject({ "app.ts": BOSS_APP, "deno.json": "{}" });
  run(bossWithDeno, [Deno.execPath(), "add", `npm:${BOSS}`]);
  const withDeno = [installWithDeno(OWED_APP, archive), bossWithDeno] as const;

  printHeader("pg-boss");
  printRow("Install, MB", [both(withNpm, installedMb)]);
  for (const [name, runtime] of Object.entries(RUNTIMES)) {
    compareTimes(`${name} start-up`, [...runtime, "app.ts"], name === "Deno" ? withDeno : withNpm);
  }

  const compiler = (["typescript", "@types/node"] as const).map((name) => `${name}@${manifest.devDependencies[name]}`);
  for (const folder of withNpm) run(folder, ["npm", "install", "--no-audit", ...compiler]);
  const flags = ["--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--types", "node"];
  compareTimes("tsc", ["node", "node_modules/typescript/bin/tsc", ...flags, "app.ts"], withNpm);
}

/** A value for this checkout, and one for the baseline. */
type Pair<T> = readonly [T, T];

function both<T, R>([ours, theirs]: Pair<T>, change: (value: T) => R): Pair<R> {
  return [change(ours), change(theirs)];
}

async function bundledKb(checkout: string): Promise<number> {
  const { outputFiles } = await build({
    stdin: { contents: MAIN_JOB, resolveDir: checkout },
    bundle: true,
    minify: true,
    packages: "external",
    format: "esm",
    platform: "node",
    write: false,
  });
  return outputFiles[0]!.contents.length / 1e3;
}

function installedMb(project: string): number {
  return installedBytes(project) / 1e6;
}

function createProject(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(workspace, "app-"));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

function installWithNpm(app: string, args: readonly string[]): string {
  const folder = createProject({ "app.ts": app, "package.json": '{ "type": "module" }' });
  run(folder, ["npm", "install", "--no-audit", ...args]);
  return folder;
}

function installWithDeno(app: string, archive: string): string {
  const folder = createProject({ "app.ts": app, "deno.json": '{ "workspace": ["./owed"] }' });
  mkdirSync(join(folder, "owed"));
  run(folder, ["tar", "-xzf", archive, "-C", "owed", "--strip-components=1"]);
  run(folder, [Deno.execPath(), "add", `npm:${POSTGRES_JS}`]);
  return folder;
}

/** Times the whole process, in the two projects by turns. */
function compareTimes(figure: string, command: readonly string[], projects: Pair<string>): void {
  const round = () => both(projects, (cwd) => timed(cwd, command).elapsedMs);
  // The first round fills the runtime's caches.
  printRow(`${figure}, ms`, Array.from({ length: rounds + 1 }, round).slice(1));
}

function timed(cwd: string, command: readonly string[]): { output: string; elapsedMs: number } {
  const start = performance.now();
  const output = run(cwd, command);
  return { output, elapsedMs: performance.now() - start };
}

function run(cwd: string, [command, ...args]: readonly string[]): string {
  return execFileSync(command!, args, { cwd, encoding: "utf8", stdio: "pipe" });
}

function printHeader(baseline: string): void {
  console.log(`\n| Figure | owed | ${baseline} | Ratio |\n| --- | ---: | ---: | ---: |`);
}

function printRow(figure: string, pairs: readonly Pair<number>[]): void {
  const medians = [0, 1].map((side) => median(pairs.map((pair) => pair[side]!)).toFixed(1));
  const ratio = median(pairs.map(([ours, theirs]) => ours / theirs));
  console.log(`| ${figure} | ${medians.join(" | ")} | ${ratio.toFixed(2)} |`);
}
