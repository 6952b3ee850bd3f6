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
  /** The brokers' addresses. Their ids start at 1. */
  readonly brokers: string[];
  /** The first broker's address. */
  readonly address: string;
  /** Answers the next produce requests with these error codes; 0 accepts a request. */
  answerWith(...codes: number[]): Promise<unknown>;
  set(state: "down" | "up", brokerId?: number): Promise<unknown>;
  /** Creates a topic with one partition for each broker, in which broker 1 leads partition 0, and so on. */
  createTopic(topic: string): Promise<unknown>;
  moveLeader(topic: string, partition: number, brokerId: number): Promise<unknown>;
  /** Reports this error code in the topic's metadata; 0 ends that. Produce requests are not affected. */
  setTopicError(topic: string, code: number): Promise<unknown>;
}

export async function startMockCluster(size = 1): Promise<MockCluster> {
  const script = fileURLToPath(new URL("./mock_cluster_process.ts", import.meta.url));
  const args = ["run", "-A", "--no-config", script, `${librdkafkaPrefix()}/lib/librdkafka.so.1`, `${size}`];
  const child = spawn(runtimePath("deno"), args, { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const read = async (): Promise<string> => (await lines.next()).value ?? assert.fail("The mock cluster exited");
  const command = (name: string, ...values: unknown[]) => {
    child.stdin.write(`${JSON.stringify([name, ...values])}\n`);
    return read();
  };
  const brokers = (await read()).split(",");
  return {
    brokers,
    address: brokers[0]!,
    answerWith: (...codes) => command("answerWith", ...codes),
    set: (state, brokerId = 1) => command(state, brokerId),
    createTopic: (topic) => command("createTopic", topic),
    moveLeader: (...values) => command("moveLeader", ...values),
    setTopicError: (...values) => command("setTopicError", ...values),
    async [Symbol.asyncDispose]() {
      child.stdin.end();
      await exited;
    },
  };
}
