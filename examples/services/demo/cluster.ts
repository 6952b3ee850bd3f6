/** Runs the services' workers as child processes, or in this process when there is no broker. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { type Client, createClient } from "@libsql/client";
import { runConsumer, type Subscription } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";
import { services } from "../services.ts";

/** A billing worker crashes after committing the message with this key. */
export const CRASH_KEY = "order-3";

/** The running workers of all services. */
export interface Cluster {
  /** Reads a service's database. */
  read(service: string, sql: string): Promise<Readonly<Record<string, unknown>>[]>;
  /** The number of worker crashes so far. */
  readonly crashes: number;
  /** Stops the workers gracefully. */
  stop(): Promise<void>;
}

/** Creates each service's database and tables in the folder. */
async function databases(folder: string): Promise<Map<string, { url: string; client: Client }>> {
  const byService = new Map<string, { url: string; client: Client }>();
  for (const [name, { tables }] of Object.entries(services)) {
    const url = `file:${folder}/${name}.db`;
    const client = createClient({ url, timeout: 5000 });
    await libsqlStorage(client).migrate();
    await client.execute(tables);
    byService.set(name, { url, client });
  }
  return byService;
}

function reader(byService: Map<string, { client: Client }>): Cluster["read"] {
  return async (service, sql) => {
    const { rows } = await byService.get(service)!.client.execute(sql);
    return rows.map((row) => ({ ...row }));
  };
}

/** Starts all worker processes. A billing worker will crash and be restarted. */
export async function startProcesses(folder: string, run: string, kind: string): Promise<Cluster> {
  const byService = await databases(folder);
  const running = new Set<ReturnType<typeof spawn>>();
  // Leave no workers behind when this process exits.
  process.on("exit", () => running.forEach((child) => child.kill("SIGKILL")));
  let crashes = 0;
  let isStopping = false;
  const start = async (service: string, dies: boolean): Promise<void> => {
    const path = fileURLToPath(new URL("../worker.ts", import.meta.url));
    const env = {
      ...process.env,
      RUN: run,
      SERVICE_DB: byService.get(service)!.url,
      ...(dies ? { DIE_AFTER: CRASH_KEY } : {}),
    };
    const before = process.versions.bun ? [] : ["run", "-A"];
    const child = spawn(process.execPath, [...before, path, service, kind], { env, stdio: ["ignore", "pipe", "pipe"] });
    running.add(child);
    let output = "";
    child.stderr!.on("data", (text) => output += text);
    const ready = once(child.stdout!, "data");
    const exited = once(child, "exit").then(([code, signal]) => {
      running.delete(child);
      if (isStopping) return;
      if (signal !== "SIGKILL" && code !== 137) throw new Error(`A worker of ${service} ended (${code}):\n${output}`);
      crashes++;
      // Restart the worker, as a supervisor would.
      return start(service, false);
    });
    await Promise.race([ready, exited]);
    exited.catch((error) => {
      console.error(String(error));
      process.exitCode = 1;
    });
  };
  await Promise.all(
    Object.entries(services).flatMap(([service, { workers }]) =>
      Array.from({ length: workers }, () => start(service, service === "billing"))
    ),
  );
  return {
    read: reader(byService),
    get crashes() {
      return crashes;
    },
    async stop() {
      isStopping = true;
      const ends = [...running].map((child) => once(child, "exit"));
      for (const child of running) process.kill(child.pid!, "SIGTERM");
      await Promise.all(ends);
      for (const { client } of byService.values()) client.close();
    },
  };
}

/** Runs all consumers in this process. Simulates the crash by dropping one acknowledgement. */
export async function startInProcess(folder: string, run: string, subscription: Subscription): Promise<Cluster> {
  const byService = await databases(folder);
  const stop = new AbortController();
  let crashes = 0;
  const lossy: Subscription = {
    name: subscription.name,
    run: (queues, receive, options) =>
      subscription.run(queues, async (message) => {
        await receive(message);
        if (message.key !== CRASH_KEY || crashes > 0 || !queues.some(({ name }) => name.includes("billing"))) return;
        crashes++;
        throw new Error("Simulated crash before the acknowledgement");
      }, options),
  };
  const running: Promise<unknown>[] = [];
  for (const [name, service] of Object.entries(services)) {
    const ready = Promise.withResolvers<void>();
    const consumer = service.consumer(`${run}-${name}`, libsqlStorage(byService.get(name)!.client));
    const options = { signal: stop.signal, concurrency: service.workers, onReady: ready.resolve };
    const ends = runConsumer(consumer, lossy, options);
    ends.catch(ready.reject);
    running.push(ends);
    await ready.promise;
  }
  return {
    read: reader(byService),
    get crashes() {
      return crashes;
    },
    async stop() {
      stop.abort();
      await Promise.all(running);
      for (const { client } of byService.values()) client.close();
    },
  };
}
