import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { librdkafkaPrefix } from "../../support/confluent.ts";
import { runtimePath } from "../../support/processes.ts";

/**
 * The mock delays the first join of an empty group by three seconds. Unlike Kafka, it lets the member's session expire
 * meanwhile and then never answers, so sessions must last longer.
 */
export const SESSION_TIMEOUT_MS = 4000;

/** A private mock cluster that a test can make fail. */
export interface MockCluster extends AsyncDisposable {
  readonly address: string;
  /** Answers the next produce requests with these error codes; 0 accepts a request. */
  answerWith(...codes: number[]): Promise<unknown>;
  set(state: "down" | "up"): Promise<unknown>;
}

export async function startMockCluster(): Promise<MockCluster> {
  const script = fileURLToPath(new URL("./mock_cluster_process.ts", import.meta.url));
  const args = ["run", "-A", "--no-config", script, `${librdkafkaPrefix()}/lib/librdkafka.so.1`];
  const child = spawn(runtimePath("deno"), args, { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const read = async (): Promise<string> => (await lines.next()).value ?? assert.fail("The mock cluster exited");
  const command = (line: string) => {
    child.stdin.write(`${line}\n`);
    return read();
  };
  return {
    address: await read(),
    answerWith: (...codes) => command(codes.join()),
    set: command,
    async [Symbol.asyncDispose]() {
      child.stdin.end();
      await exited;
    },
  };
}
