import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { natsProgram } from "../../support/broker_programs.ts";
import type { RunningBroker } from "../../support/brokers.ts";
import { freePort } from "../../support/free_port.ts";
import { waitFor } from "../../support/wait_for.ts";

interface NatsServerOptions {
  /** By default, the version that the test run has chosen. */
  readonly version?: string;
  readonly jetstream?: boolean;
  /** Has the users admin, writer and reader, all with the password s3cret. */
  readonly users?: boolean;
  /** Appended to the configuration file. */
  readonly config?: string;
}

const USERS = `authorization {
  users = [
    { user: admin, password: s3cret }
    { user: writer, password: s3cret, permissions: {
      publish: ["$JS.API.STREAM.INFO.facts", "facts.order.placed"], subscribe: ["_INBOX.>"] } }
    { user: reader, password: s3cret, permissions: { publish: ["nothing"], subscribe: ["_INBOX.>"] } }
  ]
}
`;

/** Starts a private server. */
export async function startNats(
  { version, jetstream = true, users = false, config = "" }: NatsServerOptions = {},
): Promise<RunningBroker> {
  const program = natsProgram(version);
  const folder = mkdtempSync(join(tmpdir(), "owed-nats-"));
  const port = await freePort();
  const configuration = join(folder, "nats.conf");
  const store = jetstream ? `jetstream { store_dir: "${folder}" }\n` : "";
  writeFileSync(configuration, `listen: "127.0.0.1:${port}"\n${store}${users ? USERS : ""}${config}`);
  const process = spawn(program, ["-c", configuration], { stdio: "ignore" });
  const exited = once(process, "exit");
  await waitFor(() => isThere(port), { what: "NATS to start" });
  return {
    url: `nats://127.0.0.1:${port}`,
    async [Symbol.asyncDispose]() {
      process.kill("SIGKILL");
      await exited;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

async function isThere(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  try {
    await once(socket, "data");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
