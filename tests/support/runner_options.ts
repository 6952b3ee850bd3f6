/** Reads the command line of the test runner. */
import process from "node:process";
import { parseArgs } from "node:util";
import type { Runtime } from "./processes.ts";
import { type Suite, SUITES } from "./selection.ts";

const USAGE = `Usage: deno task test[:SUITE] [options] [part of a path ...]

Without a path, runs the task's folder, except for its slow files. The suites are
${SUITES.join(", ")}.

By default, "deno task test" runs most files of core once, under either Deno or Bun.
With a path, --filter or --slow, it runs each under both.

  --rest                   what the default run leaves out: the other runtime, and the longer files
  --plain                  "bun test" without arguments: all of core, with its slow files, in one process
  --filter TEXT            only the tests whose title contains this text
  --deno, --bun, --node    under this runtime, in place of the suite's usual ones
  --bun-version 1.4.5      use this release of Bun, in place of the pinned one
  --slow                   also the files with ".slow." in their name
  --all                    also the slow files, every runtime, and every topic on every driver
  --postgres 16,17         on these versions; by default Deno uses the oldest supported, and the others the newest
  --mysql 8.0,9            on these versions
  --nats 2.15              start this version of NATS: 2.9, 2.10 or 2.15; by default the system's
  --rabbitmq 4.3           start this version of RabbitMQ, from 3.10 to 4.3; by default 4.2
  --redis 6.2              start this version of Redis, or of Valkey as valkey-9.1; by default the system's
  --verbose                print the output of passing files too`;

export interface RunnerOptions {
  readonly suites: readonly Suite[];
  readonly paths: readonly string[];
  readonly filter: string | undefined;
  readonly runtimes: Runtime | "usual" | "all";
  readonly withSlow: boolean;
  readonly withRepeats: boolean;
  /** The part of core to run: the default one, `--rest` or `--plain`. Undefined if other options select the files. */
  readonly part: "first" | "rest" | "plain" | undefined;
  readonly bunVersion: string | undefined;
  readonly postgresVersions: readonly number[] | undefined;
  readonly mysqlVersions: readonly string[] | undefined;
  /** The environment variables that choose the brokers' versions. */
  readonly brokerVersions: Readonly<Record<string, string>>;
  readonly verbose: boolean;
}

/** Ends the process with the usage text if the arguments are invalid, or ask for it. */
export function readRunnerOptions(args: string[]): RunnerOptions {
  try {
    return parse(args);
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`);
    process.exit(2);
  }
}

function parse(args: string[]): RunnerOptions {
  const [text, flag] = [{ type: "string" }, { type: "boolean", default: false }] as const;
  const { values, positionals: paths } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      suite: text,
      filter: text,
      postgres: text,
      mysql: text,
      nats: text,
      rabbitmq: text,
      redis: text,
      "bun-version": text,
      deno: flag,
      bun: flag,
      node: flag,
      slow: flag,
      all: flag,
      rest: flag,
      plain: flag,
      verbose: flag,
      help: flag,
    },
  });
  if (values.help) {
    console.log(USAGE);
    process.exit(0);
  }
  const suites = (values.suite ?? "core").split(",").map(suiteNamed);
  const runtimes = (["deno", "bun", "node"] as const).filter((runtime) => values[runtime]);
  if (runtimes.length > 1) throw new Error("Choose one of --deno, --bun and --node, or use --all");
  const withSlow = values.slow || values.all || paths.length > 0 || values.filter !== undefined;
  const isDivided = suites.includes("core") && suites.length === 1 && !withSlow && runtimes.length === 0;
  const [part, another] = (["rest", "plain"] as const).filter((name) => values[name]);
  if (part && (another || !isDivided)) throw new Error(`Use --${part} alone, as in: deno task test --${part}`);
  return {
    suites: values.suite === undefined && paths.length > 0 ? SUITES : suites,
    paths,
    filter: values.filter,
    runtimes: runtimes[0] ?? (values.all ? "all" : "usual"),
    withSlow,
    withRepeats: values.all,
    part: isDivided ? part ?? "first" : undefined,
    bunVersion: values["bun-version"],
    postgresVersions: versionsOf("--postgres", values.postgres)?.map(Number),
    mysqlVersions: versionsOf("--mysql", values.mysql),
    brokerVersions: Object.fromEntries((["nats", "rabbitmq", "redis"] as const).flatMap((name) => {
      const version = values[name];
      if (version === undefined) return [];
      if (!/^(system|(valkey-)?\d+\.\d+)$/.test(version)) {
        throw new Error(`--${name} takes one version, not "${version}"`);
      }
      return [[`OWED_TEST_${name.toUpperCase()}`, version]];
    })),
    verbose: values.verbose,
  };
}

function suiteNamed(name: string): Suite {
  const suite = SUITES.find((suite) => suite === name);
  if (suite === undefined) throw new Error(`No suite is called "${name}"`);
  return suite;
}

function versionsOf(option: string, list: string | undefined): string[] | undefined {
  const versions = list?.split(",");
  if (versions?.some((version) => !/^\d+(\.\d+)?$/.test(version))) {
    throw new Error(`${option} takes version numbers with commas between them, not "${list}"`);
  }
  return versions;
}
