/**
 * Follows the README of examples/starter outside the checkout, on a real Postgres. The projects have the settings of
 * `deno init` and `bun init`, and the registry's current packages. JSR and Docker are stand-ins.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { readText } from "../support/source_files.ts";
import { freshDatabase } from "../support/databases.ts";
import { freePort } from "../support/free_port.ts";
import { dashboard, expectAlerts, interpolate } from "../support/monitoring.ts";
import { monitoringFile, type Prometheus, startPrometheus } from "../support/prometheus.ts";
import { waitFor } from "../support/wait_for.ts";
import { buildImage } from "./dockerfile.ts";
import { packAsJsr, runPublishWorkflow, serveAsJsr } from "./jsr.ts";
import { ARCHIVE, commitAll, freshClone, run, workspace } from "./project.ts";
import { Terminal, timeoutMs } from "./terminal.ts";

type Runtime = "deno" | "bun";
type Source = "archive" | "JSR";

const ORDERS = 20;
/** Bun ends a test after five seconds, which a loaded machine can exceed. */
const PATIENCE = { deno: "", bun: `--timeout ${timeoutMs}` };

const clone = await freshClone();
await new Terminal(workspace).run(commandsOf("Install", "deno")[0]!.replace("/path/to/owed", clone));
let publishing: Promise<string> | undefined;
const publish = () => publishing ??= runPublishWorkflow(clone);

/** The commands under a heading of the README: those of plain `sh` blocks, and those marked with the runtime. */
function commandsOf(heading: string, runtime: Runtime): string[] {
  const section = readText("examples/starter/README.md").split(/^## /m).find((text) => text.startsWith(`${heading}\n`));
  const blocks = [...section!.matchAll(new RegExp(`^\`\`\`sh(?: ${runtime})?\\n([^]*?)\\n\`\`\`$`, "gm"))];
  return blocks.flatMap(([, block]) => block!.split("\n"));
}

/** Gives the copied starter the settings that `deno init` writes. */
async function initDeno(cwd: string, source: Source): Promise<void> {
  const file = join(cwd, "deno.json");
  const starter = JSON.parse(readFileSync(file, "utf8"));
  assert.equal(starter.compilerOptions, undefined);
  if (source === "JSR") delete starter.workspace;
  rmSync(file);
  await run(cwd, "deno", "init");
  // The sample program's test imports @std/assert, which needs the real JSR.
  for (const sample of ["main.ts", "main_test.ts"]) rmSync(join(cwd, sample));
  const { imports: _, ...settings } = JSON.parse(readFileSync(file, "utf8"));
  writeFileSync(file, JSON.stringify({ ...settings, ...starter }));
}

/** Returns a terminal in the new project, with the README's aliases. */
async function install(runtime: Runtime, source: Source, cleanup: DisposableStack) {
  const parent = join(workspace, `${runtime}-${source}`);
  const repository = join(parent, "owed");
  mkdirSync(parent);
  await run(parent, "git", "clone", clone, repository);
  cpSync(join(clone, ARCHIVE), join(repository, ARCHIVE));
  const [_build, copy, enter, ...commands] = commandsOf("Install", runtime)
    .map((command) => command.replace("/path/to/owed", repository));
  const cwd = (await new Terminal(parent).run(`${copy}\n${enter}\npwd`)).trim();
  if (runtime === "deno") await initDeno(cwd, source);

  let terminal = new Terminal(cwd, [commands.pop()!]);
  let script = commands.join("\n");
  if (source === "JSR" && runtime === "deno") {
    const registry = cleanup.adopt(await serveAsJsr(await publish()), (registry) => registry.close());
    // A cache of its own keeps the upload out of the shared one.
    terminal = terminal.with({ JSR_URL: registry.url, DENO_DIR: join(parent, "cache") });
    script = script.replace(/^mkdir owed\ntar .*/, "deno add jsr:@owed/outbox");
  } else if (source === "JSR") {
    script = script.replace(`@owed/outbox@file:./${ARCHIVE}`, `@owed/outbox@${await packAsJsr(await publish())}`);
  }
  await terminal.run(script);
  // Neither a colleague's machine nor an image build can reach it.
  rmSync(repository, { recursive: true });
  return terminal;
}

/** Commits the project, and returns a terminal in a clone of it. The original is deleted. */
async function commitAndClone(original: Terminal, runtime: Runtime): Promise<Terminal> {
  const cwd = `${original.cwd}-cloned`;
  writeFileSync(join(original.cwd, ".env"), "MAIL_URL=secret\n");
  await commitAll(original.cwd);
  assert.equal(await original.run("git ls-files .env node_modules"), "");
  await run(workspace, "git", "clone", original.cwd, cwd);
  rmSync(original.cwd, { recursive: true });
  // Bun's shared cache could supply a copy of owed that the commit lacks.
  const terminal = new Terminal(cwd, original.profile).with({ BUN_INSTALL_CACHE_DIR: `${cwd}-cache` });
  await terminal.run(commandsOf("Commit", runtime).join("\n"));
  return terminal;
}

async function get(port: number, path: string): Promise<{ status: number; text: string }> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return { status: response.status, text: await response.text() };
}

async function placeOrder(port: number): Promise<void> {
  const body = JSON.stringify({ email: "ada@example.com", cents: 4200 });
  const response = await fetch(`http://127.0.0.1:${port}/orders`, { method: "POST", body });
  assert.equal(response.status, 201, await response.text());
}

async function waitForPoints(port: number, points: number): Promise<void> {
  const current = async () => JSON.parse((await get(port, "/points/ada@example.com")).text).points;
  await waitFor(async () => await current() >= points, { what: `${points} points`, everyMs: 100 });
  assert.equal(await current(), points);
}

async function succeededDeliveries(probePorts: readonly number[]): Promise<number> {
  const pages = await Promise.all(probePorts.map((port) => get(port, "/metrics")));
  const counters = pages.flatMap(({ text }) => [...text.matchAll(/^owed_deliveries_total\{.*"succeeded"\} (\d+)$/gm)]);
  return counters.reduce((sum, [, count]) => sum + Number(count), 0);
}

/** A mail service that answers 503 to the first request with each idempotency key, and accepts the later ones. */
async function startMailService() {
  const keys = new Set<unknown>();
  const port = await freePort();
  const server = createServer(({ headers }, response) => {
    response.writeHead(keys.has(headers["idempotency-key"]) ? 202 : 503).end();
    keys.add(headers["idempotency-key"]);
  }).listen(port, "127.0.0.1");
  await once(server, "listening");
  return { url: `http://127.0.0.1:${port}/`, keys, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

async function deliversAndRepairs(project: Terminal, runtime: Runtime): Promise<void> {
  await using database = await freshDatabase();
  const [port, mailPort] = [await freePort(), await freePort()];
  const commands = (heading: string) =>
    commandsOf(heading, runtime).map((line) => line.replace(":3000", `:${port}`).replace(":8025", `:${mailPort}`));
  const [variables, migrate, serve, startMail, startRelay, order, readPoints] = commands("Run");
  const [startFailingRelay, ...documentedRepair] = commands("Repair a failure");
  const [, MAIL_URL] = /MAIL_URL=(\S+)/.exec(variables!)!;
  const terminal = project
    .with({ DATABASE_URL: database.url, MAIL_URL: MAIL_URL!, PORT: port, MAIL_PORT: mailPort, METRICS_PORT: 0 });

  await terminal.run(migrate!);
  await using server = terminal.start(serve!);
  await using mail = terminal.start(startMail!);
  await using relay = terminal.start(startRelay!);
  await Promise.all([server.line("Listening"), mail.line(MAIL_URL!)]);
  await terminal.run(order!);
  await mail.line("Your receipt for order 1");
  await waitForPoints(port, 42);
  assert.equal(await terminal.run(readPoints!), '{"points":42}');
  await relay.stop();

  await using failing = terminal.start(startFailingRelay!);
  await terminal.run(order!);
  const { level, properties } = JSON.parse(await failing.line("is dead"));
  assert.equal(level, "ERROR");
  await waitForPoints(port, 84);
  await failing.stop();

  const [show, requeue, listDead] = properties.hint.match(/(?<=")owed [^"]+/g);
  assert.deepEqual([show, requeue], documentedRepair);
  await using repaired = terminal.start(startRelay!);
  assert.match(await terminal.run(show), /The mail service answered 404/);
  assert.match(await terminal.run(listDead), /email\.receipt/);
  await terminal.run(requeue);
  await mail.line("Your receipt for order 2");
  await Promise.all([repaired.stop(), server.stop(), mail.stop()]);
}

async function runsTwoRelays(project: Terminal): Promise<void> {
  await using database = await freshDatabase();
  await using mail = await startMailService();
  const [port, firstProbes, secondProbes] = [await freePort(), await freePort(), await freePort()];
  const terminal = project.with({ DATABASE_URL: database.url, PORT: port, METRICS_PORT: 0, MAIL_URL: mail.url });
  // Like the server, this relay never calls process.exit, so a timer or socket that is left keeps it running.
  const withoutExit = readFileSync(join(project.cwd, "relay.ts"), "utf8").split("process.exit(");
  assert.equal(withoutExit.length, 2);
  writeFileSync(join(project.cwd, "relay_without_exit.ts"), withoutExit.join("process.exitCode = ("));

  await terminal.run("run migrate.ts");
  await using server = terminal.start("run server.ts");
  await using first = terminal.start(`OWED_PORT=${firstProbes} owed`);
  await using second = terminal.start(`OWED_PORT=${secondProbes} run relay_without_exit.ts`);
  await Promise.all([server.line("Listening"), first.line("the relay is ready"), second.line("the relay is ready")]);

  await Promise.all(Array.from({ length: ORDERS }, () => placeOrder(port)));
  await waitFor(async () => await succeededDeliveries([firstProbes, secondProbes]) === 2 * ORDERS, {
    what: "the relays' metrics to count every delivery",
    everyMs: 200,
  });
  assert.equal(mail.keys.size, ORDERS);
  await waitForPoints(port, 42 * ORDERS);

  for (const probes of [port, firstProbes, secondProbes]) {
    assert.equal((await get(probes, "/livez")).status, 200);
    await waitFor(async () => (await get(probes, "/readyz")).status === 200, { what: "readiness" });
  }
  assert.equal((await get(port, "/metrics")).status, 404);

  // The second relay then has to deliver, so it has used its pools and timers when it stops.
  await first.stop();
  await placeOrder(port);
  await waitForPoints(port, 42 * (ORDERS + 1));
  await Promise.all([second.stop(), server.stop()]);
}

/** The highest value in a Grafana panel, or undefined if it has no data. */
async function panelValue(prometheus: Prometheus, title: string): Promise<number | undefined> {
  const { targets } = dashboard.panels.find((panel) => panel.title === title)!;
  const samples = await Promise.all(targets.map(({ expr }) => prometheus.query(interpolate(expr))));
  const values = samples.flat().map(({ value }) => value).filter(Number.isFinite);
  return values.length > 0 ? Math.max(...values) : undefined;
}

async function isMonitored(project: Terminal): Promise<void> {
  await using database = await freshDatabase();
  const [port, serverMetrics, relayMetrics] = [await freePort(), await freePort(), await freePort()];
  const terminal = project.with({ DATABASE_URL: database.url, PORT: port, METRICS_PORT: serverMetrics });
  await terminal.run("run migrate.ts");
  await using server = terminal.start("run server.ts");
  await using relay = terminal.start(`OWED_PORT=${relayMetrics} MAIL_URL=http://127.0.0.1:${port}/wrong owed`);
  await Promise.all([
    server.line("Listening"),
    server.line("Metrics at http://127.0.0.1:"),
    relay.line("the relay is ready"),
  ]);
  const targets = [serverMetrics, relayMetrics].map((port) => `127.0.0.1:${port}`);
  await using prometheus = await startPrometheus(targets, monitoringFile("alerts.yml"));
  // A rate needs a sample from before the order.
  await waitFor(async () => (await prometheus.query("owed_up")).length === 2, { what: "both scrapes", everyMs: 200 });

  await placeOrder(port);
  const isPositive = (value: number | undefined): boolean => value !== undefined && value > 0;
  const expected: Record<string, number | undefined | typeof isPositive> = {
    "Events fired": isPositive,
    "Attempts": isPositive,
    "Lag, 95th percentile": isPositive,
    "Run time, 95th percentile": isPositive,
    "Age of the gauges": isPositive,
    "Database readable": 1,
    "Relays by lane": 1,
    // Both processes report the dead receipt, which must count once.
    "Dead and orphaned": 1,
    "Oldest owed delivery": 0,
    "Backlog": 0,
    "Backlog age": 0,
    "Paused or stalled": 0,
    "Scheduled": 0,
    // The starter has no consumer.
    "Messages consumed": undefined,
    "Unprocessed messages": undefined,
  };
  assert.deepEqual(Object.keys(expected).sort(), dashboard.panels.map(({ title }) => title).sort());
  for (const [title, wanted] of Object.entries(expected)) {
    await waitFor(async () => {
      const value = await panelValue(prometheus, title);
      return typeof wanted === "function" ? wanted(value) : value === wanted;
    }, { what: `the panel "${title}"`, everyMs: 200 });
  }
  assert.deepEqual(await prometheus.query("sum(owed_events_fired_total)"), [{ labels: {}, value: 1 }]);
  await expectAlerts(prometheus, ["OwedDead"]);

  await relay.stop();
  await expectAlerts(prometheus, ["OwedDead", "OwedProcessDown", "OwedRelayGone default"]);
  // Prometheus still has a connection to the server, which must not keep it running.
  await server.stop();
}

async function guardsItsEvents(project: Terminal, runtime: Runtime): Promise<void> {
  const file = join(project.cwd, "events.ts");
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(async () => void await project.run("git checkout events.ts points.ts catalogue.json"));
  const [_check, test] = commandsOf("Test", runtime);
  const runTests = () => project.run(`unset DATABASE_URL\n${test} ${PATIENCE[runtime]} events.test.ts 2>&1`);

  for (const path of [file, join(project.cwd, "points.ts")]) {
    writeFileSync(path, readFileSync(path, "utf8").replaceAll("cents", "totalCents"));
  }
  await assert.rejects(runTests(), /give the event an upgrade and a new version/);

  const [, renamed] = /^```ts[^\n]*\n([^]*?)^```$/m.exec(readText("examples/starter/README.md"))!;
  writeFileSync(file, renamed!);
  await assert.rejects(runTests(), /Save a new catalogue/);

  await project.with({ DATABASE_URL: "postgres://127.0.0.1:1/unused" })
    .run(commandsOf("Change an event", runtime).join("\n"));
  assert.match(await runTests(), /\b2 pass/);
}

async function followsEnvFile(project: Terminal): Promise<void> {
  await using dev = await freshDatabase();
  await using prod = await freshDatabase();
  const terminal = new Terminal(project.cwd, [...project.profile, "unset DATABASE_URL"]);
  assert.match(await terminal.run("owed --help"), /Usage: owed/);

  using cleanup = new DisposableStack();
  for (const [name, { url }] of Object.entries({ ".env": dev, "prod.env": prod })) {
    writeFileSync(join(project.cwd, name), `DATABASE_URL=${url}\n`);
    cleanup.defer(() => rmSync(join(project.cwd, name)));
  }
  const output = await terminal.run("owed migrate --env-file prod.env 2>&1");
  assert.match(output, new RegExp(`Applied migration 1 .*${new URL(prod.url).pathname}\\.`));
  assert.doesNotMatch(output, /warning/);
  await assert.rejects(terminal.run("run --env-file=.env migrate.ts --env-file prod.env"), /takes no arguments/);
  assert.match(await terminal.run("owed migrate --env-file .env"), /^Applied migration 1 /);
}

async function runsDockerfile(project: Terminal, runtime: Runtime): Promise<void> {
  const commands = commandsOf("Deploy", runtime);
  const build = commands.findIndex((command) => command.startsWith("docker build"));
  const image = await buildImage(project.cwd, /-f (\S+)/.exec(commands[build]!)![1]!);
  const [version] = /\d+\.\d+\.\d+/.exec(await project.run(`${runtime} --version`))!;
  assert.equal(image.base.split(":")[1], version, "The base image should have the tested runtime");

  await using database = await freshDatabase();
  const [port, probes] = [await freePort(), await freePort()];
  await using mail = await startMailService();
  const container = new Terminal(image.cwd)
    .with({
      ...image.env,
      DATABASE_URL: database.url,
      MAIL_URL: mail.url,
      PORT: port,
      METRICS_PORT: 0,
      OWED_PORT: probes,
    });
  const [migrate, serve, startRelay] = commands.slice(build + 1)
    .map((command) => image.command(command.split(" shop")[1]!.match(/\S+/g) ?? []).join(" "));
  await container.run(migrate!);
  await using server = container.start(serve!);
  await using relay = container.start(startRelay!);
  await Promise.all([server.line(`http://0.0.0.0:${port}`), relay.line(`http://0.0.0.0:${probes}`)]);
  await placeOrder(port);
  await waitFor(() => mail.keys.size === 1, { what: "the receipt" });
  await waitForPoints(port, 42);
  await Promise.all([relay.stop(), server.stop()]);
}

describe("the starter", { concurrency: 2 }, () => {
  for (const source of ["archive", "JSR"] as const) {
    for (const runtime of ["deno", "bun"] as const) {
      const state = source === "archive" ? ", committed and cloned" : "";
      describe(`under ${runtime}, with owed from ${source === "JSR" ? "JSR" : "the archive"}${state}`, {
        concurrency: 1,
      }, () => {
        const cleanup = new DisposableStack();
        let project: Terminal;
        before(async () => {
          project = await install(runtime, source, cleanup);
          if (source === "archive") project = await commitAndClone(project, runtime);
        });
        after(() => cleanup.dispose());

        const [check, test] = commandsOf("Test", runtime);
        // The stand-in for JSR's npm layer generates no declarations.
        if (source === "archive" || runtime === "deno") it("type-checks", async () => void await project.run(check!));

        it("passes its tests without a database server", async () => {
          const output = await project.run(`unset DATABASE_URL\n${test} ${PATIENCE[runtime]} 2>&1`);
          assert.match(output, /\b6 pass/);
          assert.doesNotMatch(output, /owed (error|warn)/);
        });

        if (source === "archive") {
          it("fails its tests for a renamed field until the README's steps are taken", () =>
            guardsItsEvents(project, runtime));

          it("passes the testing guide's example for postgres.js", async () => {
            const [, name, code] = /^```ts file=(\S+)\n([^]*?)^```$/m.exec(readText("docs/guides/testing.md"))!;
            writeFileSync(join(project.cwd, name!), code!);
            await project.run(runtime === "deno" ? `${check} ${name}` : check!);
            assert.match(await project.run(`${test} ${PATIENCE[runtime]} ${name} 2>&1`), /\b1 pass/);
          });
        }

        it("delivers an order, and repairs a failure with the commands in the log", () =>
          deliversAndRepairs(project, runtime));

        it("shows help without a database, and migrates the one in --env-file", () => followsEnvFile(project));

        it("runs two relays, keeps its metrics private, and leaves nothing open", () => runsTwoRelays(project));

        if (source === "archive") {
          it("fills the Grafana dashboard, and raises only the alerts that apply", () => isMonitored(project));

          it("runs its Dockerfile's steps", () => runsDockerfile(project, runtime));
        }
      });
    }
  }
});
