import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import process, { env } from "node:process";
import { promisify } from "node:util";
import { natsProgram, rabbitmqProgram, redisProgram } from "./broker_programs.ts";
import { installPackage } from "./debian.ts";
import { freePort } from "./free_port.ts";
import { waitFor } from "./wait_for.ts";

/** A broker, identified by the environment variable for its URL. */
export type Broker = keyof typeof brokers;

/** A broker to test on; disposing of it stops it if it was started here. */
export interface RunningBroker extends AsyncDisposable {
  readonly url: string;
}

/** A broker that was started here, and that a test may stop and kill. */
export interface OwnBroker extends RunningBroker {
  /** Shuts down gracefully, keeping the data. */
  stop(): Promise<void>;
  /** Simulates a crash. */
  kill(): Promise<void>;
  /** Restarts at the same address with the stored data. */
  start(): Promise<void>;
  /** Runs `rabbitmqctl` on this RabbitMQ server. */
  rabbitmqctl(...args: string[]): Promise<void>;
}

interface Recipe {
  readonly name: string;
  /** Installs the broker if it is missing, and returns the path of its program. */
  readonly install: () => string;
  /** The shell command that starts it, with the directory in `$1` and ports from `$2`. */
  readonly start: string;
  readonly ports: number;
  /** Derives the URL from the first port and the output. Throws until it is known. */
  readonly url: (port: number, output: string) => string;
  /** The default port. */
  readonly standardPort: number;
  /** A probe that the broker responds to. Empty if the broker sends first. */
  readonly greeting: string | Uint8Array;
}

const brokers = {
  REDIS_URL: {
    name: "Redis",
    install: redisProgram,
    start: `"$0" --bind 127.0.0.1 --port $2 --dir "$1" --save "" --appendonly yes --maxmemory-policy noeviction &`,
    ports: 1,
    url: (port) => `redis://127.0.0.1:${port}`,
    standardPort: 6379,
    greeting: "PING\r\n",
  },
  // Starts a private Erlang name server too; otherwise a shared one would start and outlive the tests.
  AMQP_URL: {
    name: "RabbitMQ",
    install: rabbitmqProgram,
    start: `
export HOME="$1" ERL_EPMD_PORT=$4 RABBITMQ_NODENAME="owed$2@localhost" RABBITMQ_DIST_PORT=$3 \\
  RABBITMQ_MNESIA_BASE="$1/data" RABBITMQ_LOG_BASE="$1/logs" RABBITMQ_CONF_ENV_FILE=/dev/null \\
  RABBITMQ_CONFIG_FILE="$1/rabbitmq.conf" RABBITMQ_ENABLED_PLUGINS_FILE="$1/enabled_plugins" \\
  RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-kernel inet_dist_use_interface {127,0,0,1}"
printf '%s\\n' "listeners.tcp.1 = 127.0.0.1:$2" "$EXTRA_CONFIG" >"$1/rabbitmq.conf"
echo "[]." >"$1/enabled_plugins"
epmd -address 127.0.0.1 -port $4 & names=$!
"$0" &`,
    ports: 3,
    url: (port) => `amqp://guest:guest@127.0.0.1:${port}`,
    standardPort: 5672,
    greeting: new Uint8Array([65, 77, 81, 80, 0, 0, 9, 1]),
  },
  NATS_URL: {
    name: "NATS",
    install: natsProgram,
    start: `"$0" -a 127.0.0.1 -p $2 -js -sd "$1/jetstream" &`,
    ports: 1,
    url: (port) => `nats://127.0.0.1:${port}`,
    standardPort: 4222,
    greeting: "",
  },
  // librdkafka's mock broker, kept alive by a consumer. It needs no Java; tests/clusters/kafka has real Kafka.
  KAFKA_URL: {
    name: "Kafka",
    install() {
      const program = "/usr/bin/kcat";
      installPackage({ name: "Kafka", aptPackage: "kcat", program }, "set KAFKA_URL to a running broker's URL");
      return program;
    },
    start: `"$0" -b none -X test.mock.num.brokers=1 -X debug=mock -C -t warm &`,
    ports: 0,
    url: (_, output) => `kafka://${/bootstrap\.servers=([\d.:]+)/.exec(output)![1]}`,
    standardPort: 9092,
    // ApiVersions, version 0, correlation 1, no client id.
    greeting: new Uint8Array([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255]),
  },
} as const satisfies Record<string, Recipe>;

/** The environment variables that hold broker URLs. */
export const brokerVariables = Object.keys(brokers) as Broker[];

/** The URL of the broker that the test task started. */
export function brokerUrl(variable: Broker): string {
  const url = env[variable];
  if (url) return url;
  throw new Error(
    `${variable} must be set, and the task sets it: run \`deno task test:brokers\`, which starts ` +
      `${brokers[variable].name} unless the variable names one that runs`,
  );
}

// A supervising shell. However the parent exits, stdin closes and the broker stops. Writing a line also stops it, but
// keeps its directory.
const holder = (start: string): string => `
names=
${start}
broker=$!
read -r isKept
kill $broker; wait $broker
[ -z "$names" ] || { kill $names; wait $names; }
[ -n "$isKept" ] || rm -rf "$1"
`;

/** Uses the configured broker, or starts a private one, installing it if needed. */
export async function openBroker(variable: Broker): Promise<RunningBroker> {
  const given = env[variable];
  if (given) {
    await answers(given, brokers[variable]).catch((cause) => {
      throw new Error(`Cannot use ${variable} (${given.replace(/\/\/.*@/, "//")}): ${cause.message}`);
    });
    return { url: given, [Symbol.asyncDispose]: () => Promise.resolve() };
  }
  return await startBroker(variable);
}

/** Starts a private broker, installing it if it is missing. `rabbitmqConfig` is appended to rabbitmq.conf. */
export async function startBroker(variable: Broker, rabbitmqConfig = ""): Promise<OwnBroker> {
  const recipe: Recipe = brokers[variable];
  const { name, start, ports: count, url: urlOf } = recipe;
  const program = recipe.install();
  const user = otherUser();
  const folder = mkdtempSync(join(tmpdir(), `owed-${name.toLowerCase()}-`));
  if (user) execFileSync("chown", [`${user.uid}:${user.gid}`, folder]);
  const ports = await Promise.all(Array.from({ length: count }, () => freePort()));
  const output = () => readText(join(folder, "output"));
  const script = `exec >"$1/output" 2>&1\n${holder(start)}`;
  const spawnShell = () =>
    spawn("/bin/sh", ["-c", script, program, folder, ...ports.map(String)], {
      ...user,
      cwd: folder,
      detached: true,
      // RabbitMQ needs the Erlang installed beside it.
      env: { PATH: `${dirname(program)}:${env.PATH ?? ""}`, LC_ALL: "C", EXTRA_CONFIG: rabbitmqConfig },
      stdio: ["pipe", "ignore", "ignore"],
    });
  let shell: ReturnType<typeof spawnShell> | undefined;
  const end = async (how: (shell: ReturnType<typeof spawnShell>) => void) => {
    if (!shell) return;
    const exited = once(shell, "exit");
    how(shell);
    shell = undefined;
    await exited;
  };
  const broker: OwnBroker = {
    get url() {
      return urlOf(ports[0] ?? 0, output());
    },
    async start() {
      shell = spawnShell();
      await waitFor(isThere, { what: `${name} to start`, everyMs: 100 });
    },
    async rabbitmqctl(...args) {
      const bin = dirname(program);
      await promisify(execFile)(join(bin, "rabbitmqctl"), ["--node", `owed${ports[0]}@localhost`, ...args], {
        ...user,
        cwd: folder,
        env: {
          PATH: `${bin}:${env.PATH ?? ""}`,
          LC_ALL: "C.UTF-8",
          HOME: folder,
          ERL_EPMD_PORT: `${ports[2]}`,
          RABBITMQ_CONF_ENV_FILE: "/dev/null",
        },
      });
    },
    stop: () => end(({ stdin }) => stdin.end("kept\n")),
    async kill() {
      // The whole group: the shell, the broker and its name server.
      await end(({ pid }) => process.kill(-pid!, "SIGKILL"));
      await waitFor(async () => !(await isThere()), { what: `${name} to be gone` });
    },
    async [Symbol.asyncDispose]() {
      await end(({ stdin }) => stdin.end());
      rmSync(folder, { recursive: true, force: true });
    },
  };
  const isThere = async () => {
    try {
      await answers(broker.url, recipe);
      return true;
    } catch {
      return false;
    }
  };
  try {
    await broker.start();
  } catch {
    const written = output();
    await broker[Symbol.asyncDispose]();
    throw new Error(
      `Cannot start ${name} from ${program}; set ${variable} to a running broker's URL. It wrote:\n${written}`,
    );
  }
  return broker;
}

/** Resolves once the broker speaks its protocol at that address. */
async function answers(url: string, { standardPort, greeting }: Recipe): Promise<void> {
  const { hostname, port } = new URL(url);
  const socket = connect(Number(port || standardPort), hostname);
  try {
    socket.setTimeout(5000, () => socket.destroy(new Error("no response")));
    if (greeting.length > 0) socket.write(greeting);
    const [heard] = await Promise.race([once(socket, "data"), once(socket, "close")]);
    if (typeof heard !== "object") throw new Error("connection closed");
  } finally {
    socket.destroy();
  }
}

// Brokers do not need root, and RabbitMQ would leave a cookie in root's home directory.
function otherUser(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const id = (flag: string) => Number(execFileSync("id", [flag, "nobody"], { encoding: "utf8" }));
  return { uid: id("-u"), gid: id("-g") };
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
