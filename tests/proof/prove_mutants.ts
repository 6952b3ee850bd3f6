/**
 * Applies each mutant of `mutants/` to a temporary copy of the tree, and runs the test that must fail under it.
 * With `--mysql` it applies the mutants whose tests need MySQL, and otherwise the rest.
 * Run it on an otherwise idle machine, because it shortens the tests' hang limits.
 * Usage: prove_mutants.ts [--mysql] [--jobs=N] [part of a mutant's name, its file's or its test's ...]
 *
 * Progress goes to stderr, the summary to stdout. Exit codes: 0 all mutants detected, 1 a mutant survived or is stale,
 * 2 invalid arguments.
 * @module
 */
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { MUTANTS } from "./mutants/all.ts";
import { applyMutant, type Mutant } from "./mutants/mutant.ts";
import { bunPath } from "../../tools/install.ts";
import { KEEP_FREED_MEMORY } from "../support/allocator.ts";
import { openBroker } from "../support/brokers.ts";
import { type Servers, serversForProof } from "./servers.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
/** A test that hangs counts as detecting the mutant. */
const HANGS_AFTER_MS = 180_000;
/** Most mutants are detected by a wait that never ends, so the usual limit would make the run very long. */
const WAITS_HANG_AFTER_MS = "20000";
/** Bun ends a test after twice the limit, and one that starts a real Kafka can need most of a minute to pass. */
const KAFKA_WAITS_HANG_AFTER_MS = "60000";
const STARTS_KAFKA = /^tests\/clusters\/kafka\/(?!mock\/)/;
const OUTPUT_FILE = "test-output.log";
const NOT_COPIED = new Set(["node_modules", ".git", "bench", "examples", "_site"]);
/** Installed dependencies, which all copies share. */
const LINKED = ["node_modules", "tools/node_modules"];

type Named = Pick<Mutant, "test" | "titles">;
type Fate = "noticed" | "survived";

const running = new Set<Deno.ChildProcess>();

/** A copy of the tree, in which one mutant at a time is applied. */
class Copy implements Disposable {
  readonly path: string = mkdtempSync(join(tmpdir(), "owed-mutants-"));
  readonly #servers: Servers;

  constructor(servers: Servers) {
    this.#servers = servers;
    for (const name of readdirSync(root)) {
      if (!NOT_COPIED.has(name)) {
        cpSync(join(root, name), join(this.path, name), {
          recursive: true,
          filter: (from) => !LINKED.some((folder) => from.endsWith(`/${folder}`)),
        });
      }
    }
    for (const folder of LINKED) {
      if (existsSync(join(root, folder))) symlinkSync(join(root, folder), join(this.path, folder));
    }
  }

  /** Whether the tests pass. Uses Bun, which can filter nested tests by title. */
  async passes({ test, titles }: Named): Promise<boolean> {
    // The output goes to a file, because a process that a killed test leaves behind could keep a pipe open.
    const child = new Deno.Command("sh", {
      args: ["-c", `exec "$@" >${OUTPUT_FILE} 2>&1`, "sh", bunPath, "test", "--bail", "-t", titles, `./${test}`],
      cwd: this.path,
      env: {
        ...KEEP_FREED_MEMORY,
        ...this.#servers.env,
        NO_COLOR: "1",
        OWED_TEST_REPEATS: "1",
        OWED_TEST_HANG_LIMIT_MS: STARTS_KAFKA.test(test) ? KAFKA_WAITS_HANG_AFTER_MS : WAITS_HANG_AFTER_MS,
      },
      stdin: "null",
    }).spawn();
    running.add(child);
    const timer = setTimeout(() => child.kill("SIGKILL"), HANGS_AFTER_MS);
    const { success } = await child.status;
    clearTimeout(timer);
    running.delete(child);
    return success;
  }

  /** The end of what the last tests printed. */
  lastOutput(): string {
    return readFileSync(join(this.path, OUTPUT_FILE), "utf8").split("\n").slice(-40).join("\n");
  }

  async fateOf(mutant: Mutant): Promise<Fate> {
    const path = join(this.path, mutant.file);
    const text = readFileSync(join(root, mutant.file), "utf8");
    writeFileSync(path, applyMutant(text, mutant));
    try {
      return await this.passes(mutant) ? "survived" : "noticed";
    } finally {
      writeFileSync(path, text);
    }
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

async function main(): Promise<number> {
  const { parts, jobs, onMysql } = asked();
  const chosen = MUTANTS.filter(({ test }) => test.includes("mysql") === onMysql).filter((mutant) =>
    parts.length === 0 ||
    parts.some((part) => [mutant.name, mutant.file, mutant.test].some((text) => text.includes(part)))
  );
  if (chosen.length === 0 || !(jobs >= 1)) {
    console.error(
      `No mutant has "${parts.join('" or "')}" in its name, its file or its test (MySQL's need --mysql), ` +
        `or --jobs is not a number`,
    );
    return 2;
  }
  await using servers = await serversForProof(onMysql);
  const needsRabbitmq = chosen.some(({ test }) => test.startsWith("tests/brokers/rabbitmq/"));
  await using rabbitmq = needsRabbitmq ? await openBroker("AMQP_URL") : undefined;
  // The tests inherit it.
  if (rabbitmq) process.env.AMQP_URL = rabbitmq.url;
  using stack = new DisposableStack();
  const copies = Array.from({ length: jobs }, () => stack.use(new Copy(servers)));

  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(signal, () => {
      for (const child of running) child.kill("SIGKILL");
      stack.dispose();
      Deno.exit(signal === "SIGINT" ? 130 : 143);
    });
  }

  // A test that already fails cannot detect a mutant.
  const red: string[] = [];
  const named = new Map(chosen.map(({ test, titles }) => [`${test} ${titles}`, { test, titles }]));
  await share([...named], copies, async ([name, tests], copy) => {
    if (!await copy.passes(tests)) red.push(`${name}\n${copy.lastOutput()}`);
  });
  if (red.length > 0) {
    console.log(`These tests fail without any mutant, or do not exist:\n${red.join("\n")}`);
    return 1;
  }
  console.error(`${named.size} groups of tests pass without a mutant`);
  const survivors: Mutant[] = [];
  let done = 0;
  await share(chosen, copies, async (mutant, copy) => {
    const startedAt = performance.now();
    const fate = await copy.fateOf(mutant);
    if (fate === "survived") survivors.push(mutant);
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    console.error(`${++done}/${chosen.length} ${fate} in ${seconds} s: ${mutant.name}`);
  });
  for (const { name, file, test, titles } of survivors) {
    console.log(`SURVIVED ${name} (${file}): "${titles}" of ${test} passes without it`);
  }
  console.log(`${chosen.length - survivors.length} mutants detected, ${survivors.length} survived`);
  return survivors.length === 0 ? 0 : 1;
}

/** Distributes the items over the copies as they become idle. */
async function share<T>(
  items: readonly T[],
  copies: readonly Copy[],
  work: (item: T, copy: Copy) => Promise<void>,
): Promise<void> {
  const waiting = [...items];
  await Promise.all(copies.map(async (copy) => {
    for (let item = waiting.shift(); item !== undefined; item = waiting.shift()) await work(item, copy);
  }));
}

process.exitCode = await main();

function asked(): { readonly parts: string[]; readonly jobs: number; readonly onMysql: boolean } {
  try {
    const options = { jobs: { type: "string" }, mysql: { type: "boolean", default: false } } as const;
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    return { parts: positionals, jobs: Number(values.jobs ?? 2), onMysql: values.mysql };
  } catch (error) {
    console.error((error as Error).message);
    process.exit(2);
  }
}
