import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis, type RedisOptions } from "ioredis";
import { redisSubscription } from "../../../src/brokers/redis/mod.ts";
import { redisProgram } from "../../support/broker_programs.ts";
import { freePort, freeRedisClusterPort } from "../../support/free_port.ts";
import { waitFor } from "../../support/wait_for.ts";

/** The version that the test run has chosen. */
export const REDIS = redisProgram();

/**
 * Waits until this many replicas acknowledge a new write. Without a write, `WAIT` also counts one that is still loading
 * its copy, which on a busy machine can outlast a publisher's wait.
 */
export async function untilReplicasFollow(primary: Redis, count: number): Promise<void> {
  await waitFor(async () => {
    await primary.incr("follows");
    return await primary.wait(count, 100) === count;
  }, { what: "the replicas to follow" });
}

/** Starts a private server, for a test that changes its settings. Disposal also closes its clients. */
export async function startRedis(program: string, ...args: string[]) {
  const cwd = mkdtempSync(join(tmpdir(), "owed-redis-"));
  const port = await (args.includes("--cluster-enabled") ? freeRedisClusterPort() : freePort());
  const defaults = ["--bind", "127.0.0.1", "--port", `${port}`, "--appendonly", "yes"];
  const server = spawn(program, [...defaults, ...args], { cwd, stdio: "ignore" });
  const exited = once(server, "exit");
  const clients: Redis[] = [];
  const connect = (options: RedisOptions = {}) => {
    clients.push(new Redis(port, "127.0.0.1", options as object).on("error", () => {}));
    return clients.at(-1)!;
  };
  const client = connect();
  await client.ping();
  return {
    port,
    /** Sends a signal, such as SIGSTOP. */
    signal: (name: NodeJS.Signals) => server.kill(name),
    exited,
    folder: cwd,
    client,
    connect,
    configure: (name: string, value: string) => client.call("CONFIG", "SET", name, value),
    subscription: () => Promise.resolve(redisSubscription(connect)),
    async [Symbol.asyncDispose]() {
      for (const each of clients) each.disconnect();
      server.kill("SIGKILL");
      await exited;
      rmSync(cwd, { recursive: true, force: true });
    },
  };
}
