/**
 * Compares the built package with pg-boss, each with its Postgres driver: install size, start-up and type checking.
 * Deno gets the unpacked archive, as in the manual.
 *
 * Usage: deno run -A bench/import.ts [rounds]
 * @module
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import manifest from "../package.json" with { type: "json" };
import { VERSION } from "../src/version.ts";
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

const BOSS = `pg-boss@${peers.dependencies["pg-boss"]}`;
const root = fileURLToPath(new URL("..", import.meta.url));
const archive = join(root, `owed-${VERSION}.tar.gz`);

const rounds = Number(process.argv[2] ?? 21);
if (!Number.isInteger(rounds) || rounds < 1) throw new RangeError("Expected a positive number of rounds");
installTools();

const workspace = mkdtempSync(join(tmpdir(), "owed-import-"));
try {
  run(root, ["npm", "run", "package"]);
  const owed = installWithNpm(OWED_APP, [archive, "postgres@3"]);
  const withoutLibsql = installWithNpm(OWED_APP, ["--omit=optional", archive, "postgres@3"]);
  const boss = installWithNpm(BOSS_APP, [BOSS]);

  console.log("| Figure | owed | pg-boss | Ratio |\n| --- | ---: | ---: | ---: |");
  const megabytes = (folder: string): number => installedBytes(folder) / 1e6;
  printRow("Default install, MB", [[megabytes(owed), megabytes(boss)]]);
  printRow("Install without libSQL, MB", [[megabytes(withoutLibsql), megabytes(boss)]]);

  compareTimes("Deno start-up", [Deno.execPath(), "run", "-A", "app.ts"], ...installWithDeno());
  compareTimes("Bun start-up", [bunPath, "app.ts"], owed, boss);
  compareTimes("Node start-up", ["node", "app.ts"], owed, boss);

  const compiler = (["typescript", "@types/node"] as const).map((name) => `${name}@${manifest.devDependencies[name]}`);
  for (const folder of [owed, boss]) run(folder, ["npm", "install", "--no-audit", ...compiler]);
  const flags = ["--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--types", "node"];
  compareTimes("tsc", ["node", "node_modules/typescript/bin/tsc", ...flags, "app.ts"], owed, boss);
} finally {
  rmSync(workspace, { recursive: true, force: true });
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

function installWithDeno(): [owed: string, boss: string] {
  const owed = createProject({ "app.ts": OWED_APP, "deno.json": '{ "workspace": ["./owed"] }' });
  mkdirSync(join(owed, "owed"));
  run(owed, ["tar", "-xzf", archive, "-C", "owed", "--strip-components=1"]);
  run(owed, [Deno.execPath(), "add", "npm:postgres@3"]);
  const boss = createProject({ "app.ts": BOSS_APP, "deno.json": "{}" });
  run(boss, [Deno.execPath(), "add", `npm:${BOSS}`]);
  return [owed, boss];
}

/** Times the whole process, in the two projects by turns. */
function compareTimes(figure: string, command: readonly string[], owed: string, boss: string): void {
  const elapsedMs = (cwd: string): number => {
    const start = performance.now();
    run(cwd, command);
    return performance.now() - start;
  };
  // The first round fills the runtime's caches.
  const pairs = Array.from({ length: rounds + 1 }, () => [elapsedMs(owed), elapsedMs(boss)] as const).slice(1);
  printRow(`${figure}, ms`, pairs);
}

function run(cwd: string, [command, ...args]: readonly string[]): string {
  return execFileSync(command!, args, { cwd, encoding: "utf8", stdio: "pipe" });
}

function printRow(figure: string, pairs: readonly (readonly [number, number])[]): void {
  const medians = [0, 1].map((side) => median(pairs.map((pair) => pair[side]!)).toFixed(1));
  const ratio = median(pairs.map(([ours, theirs]) => ours / theirs));
  console.log(`| ${figure} | ${medians.join(" | ")} | ${ratio.toFixed(2)} |`);
}
