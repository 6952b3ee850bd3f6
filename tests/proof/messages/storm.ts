/**
 * Sends each key's webhooks in order to two endpoints, while those and two relays are killed. Then only the relays are
 * left to retry. Every effect must commit once, and for the ordered consumers in the order of sending.
 */
import { reconcileMessages } from "../../../mod.ts";
import { applicationStorage } from "../../support/application_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { freshMysqlDatabase, queryOnce } from "../../support/mysql.ts";
import { type StartedProcess, startProcess, startRelayProcess } from "../../support/processes.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import type { BackendName } from "../backends.ts";
import { Random } from "../random.ts";
import { consumers, outbox as bind, run, type Step } from "./app.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { inboxQueries } from "../../../src/operations/messages/inbox_queries.ts";

const KEYS = ["a", "b", "c", "d"];
const CREATE_EFFECTS = "create table effects (consumer varchar(20), name varchar(20), step integer, earlier integer)";
const APP = new URL("app.ts", import.meta.url).pathname;

/** A process that the storm kills and replaces. */
interface Member {
  readonly process: StartedProcess;
  /** Only an endpoint has one. */
  readonly url?: string;
}

/** Runs the storm, and returns its counts and violations. */
export async function messageStorm(kind: BackendName, { seed, kills }: { seed: number; kills: number }) {
  await using stack = new AsyncDisposableStack();
  const open = { Postgres: freshDatabase, MySQL: freshMysqlDatabase, libSQL: temporaryFile }[kind];
  const { url } = stack.use(await open());
  const outbox = stack.use(bind(await applicationStorage(url)));
  const query = (sql: string) => outbox.transaction(({ client }) => run(client, sql));
  await outbox.storage.migrate();
  await (kind === "MySQL" ? queryOnce(url, CREATE_EFFECTS) : query(CREATE_EFFECTS));

  const random = new Random(seed);
  const env = { DATABASE_URL: url };
  async function start(index: number): Promise<Member> {
    const runtime = random.pick(["deno", "bun"] as const);
    if (index >= 2) return { process: stack.use(await startRelayProcess({ runtime, args: [APP, "--no-http"], env })) };
    const process = stack.use(startProcess(new URL("endpoint.ts", import.meta.url), { runtime, env }));
    return { process, url: `http://127.0.0.1:${(await process.line(/^port /)).slice(5)}` };
  }
  async function kill(index: number): Promise<void> {
    members[index]!.process.kill("SIGKILL");
    await members[index]!.process.exited;
  }
  const members = await Promise.all([0, 1, 2, 3].map(start));

  async function post(step: Step): Promise<boolean> {
    const body = JSON.stringify({
      event_id: `${step.key}${step.step}`,
      topic: "stepped",
      aggregate_id: step.key,
      payload: step,
    });
    const response = await fetch(members[random.below(2)]!.url!, { method: "POST", body }).catch(() => undefined);
    await response?.body?.cancel();
    return response?.status === 204;
  }
  let isStorming = true;
  const sending = KEYS.map(async (key) => {
    const sent: Step[] = [];
    // The last step fails, so that the relays must retry it.
    for (let isLast = false; !isLast; await takeTime(100)) {
      isLast = !isStorming;
      const step = { key, step: sent.length, failures: isLast ? 3 : random.pick([0, 0, 0, 1, 2]) };
      await waitFor(() => post(step), { what: "an endpoint to take a webhook" });
      sent.push(step);
      if (!isLast && random.below(4) === 0) await post(random.pick(sent.slice(-5)));
    }
    return sent.length;
  });

  for (let done = 0; done < kills; done++) {
    await takeTime(200 + random.below(600));
    const index = random.below(members.length);
    await kill(index);
    members[index] = await start(index);
    await reconcileMessages(outbox);
  }
  isStorming = false;
  const counts = await Promise.all(sending);
  await Promise.all([kill(0), kill(1)]);

  const violations: string[] = [];
  const unprocessed = () => backendOf(outbox.storage).queries(inboxQueries).count({});
  await waitFor(async () => (await reconcileMessages(outbox), (await unprocessed()).length === 0), {
    what: "the relays to process every message",
    everyMs: 200,
  }).catch(async () => violations.push(`Messages are left: ${JSON.stringify(await unprocessed())}`));

  const effects = await query("select * from effects order by step");
  for (const { name } of consumers) {
    for (const [index, key] of KEYS.entries()) {
      const own = effects.filter((row) => row.consumer === name && row.name === key);
      const expected = Array.from({ length: counts[index]! }, (_, step) => step).join();
      const [steps, places] = [own.map(({ step }) => step).join(), own.map(({ earlier }) => earlier).join()];
      if (steps !== expected) violations.push(`Consumer ${name} committed these steps of key ${key}: ${steps}`);
      if (name !== "unordered" && places !== expected) {
        violations.push(`Consumer ${name} ran the steps of key ${key} in these places: ${places}`);
      }
    }
  }
  return { kills, webhooks: counts.reduce((sum, count) => sum + count), effects: effects.length, violations };
}
