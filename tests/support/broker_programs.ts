/**
 * Chooses and installs the programs of NATS, RabbitMQ and Redis. `OWED_TEST_NATS`, `OWED_TEST_RABBITMQ` and
 * `OWED_TEST_REDIS` name a version, or `system` for the system's package. The test runner's options set them.
 * @module
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { env } from "node:process";
import { hasMicromamba, installCondaPackage } from "./conda.ts";
import { installPackage } from "./debian.ts";
import { unpackDebianPackage } from "./debian_suites.ts";
import { installOnce } from "./install_once.ts";

const SYSTEM = "system";

/** conda-forge has no NATS. */
const NATS_SUITES: Readonly<Record<string, string>> = { "2.9": "bookworm", "2.10": "trixie", "2.15": "forky" };

/** The path of `nats-server`. */
export function natsProgram(version: string = env.OWED_TEST_NATS || SYSTEM): string {
  const [name, program] = ["nats-server", "/usr/sbin/nats-server"];
  if (version === SYSTEM) return systemProgram("NATS", name, program);
  const suite = NATS_SUITES[version];
  if (!suite) throw new Error(`Cannot install NATS ${version}; choose from ${Object.keys(NATS_SUITES).join(", ")}`);
  return join(unpackDebianPackage({ name, version, suite }), program);
}

/** The path of `redis-server`, which has `redis-cli` beside it. A version such as `valkey-9.1` gives Valkey's. */
export function redisProgram(version: string = env.OWED_TEST_REDIS || SYSTEM): string {
  if (version === SYSTEM) return systemProgram("Redis", "redis-server", "/usr/bin/redis-server");
  const [number, product = "redis"] = version.split("-").reverse();
  return join(installCondaPackage(`${product}-server`, number!), "bin/redis-server");
}

/** The version of RabbitMQ that the tests start, or `system`. */
export function rabbitmqVersion(): string {
  return env.OWED_TEST_RABBITMQ || (hasMicromamba() ? "4.2" : SYSTEM);
}

/**
 * The path of `rabbitmq-server`, whose folder must come first on the `PATH`. The folder has RabbitMQ's commands and,
 * unless it is the system's, Erlang's.
 */
export function rabbitmqProgram(version: string = rabbitmqVersion()): string {
  // Not Debian's wrapper script, which requires the rabbitmq user.
  const program = "/usr/lib/rabbitmq/bin/rabbitmq-server";
  if (version === SYSTEM) return systemProgram("RabbitMQ", "rabbitmq-server", program);
  if (version !== "4.3") return join(installCondaPackage("rabbitmq-server", version), "bin/rabbitmq-server");
  // conda-forge's RabbitMQ ends at 4.2, and Debian's Erlang needs its own suite's C library.
  const bin = installOnce("debian", `rabbitmq-${version}-bin`, 'mkdir "$1" && ln -s "$2"/* "$3"/* "$1"', () => [
    join(unpackDebianPackage({ name: "rabbitmq-server", version, suite: "forky" }), program, ".."),
    join(installCondaPackage("erlang", "29"), "bin"),
  ]);
  return join(bin, "rabbitmq-server");
}

/** Whether a program of NATS or Redis has at least this major and minor version. */
export function isAtLeast(program: string, version: string): boolean {
  const [actual] = /\d+\.\d+/.exec(execFileSync(program, ["--version"], { encoding: "utf8" }))!;
  return actual.localeCompare(version, "en", { numeric: true }) >= 0;
}

function systemProgram(name: string, aptPackage: string, program: string): string {
  installPackage({ name, aptPackage, program });
  return program;
}
