/** Follows the manual's "Skip a message that crashes its consumer", with the commands from the page. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { type KafkaScript, runKafkaTool } from "../../support/kafka_programs.ts";
import { startProcess } from "../../support/processes.ts";
import { readText } from "../../support/source_files.ts";
import { clusterFolder, waitForCluster } from "../brokers/cluster.ts";
import { message, send } from "../../brokers/suite.ts";
import { kafkajs, platformatic } from "./clients.ts";
import { type Kraft, startKraft } from "./kraft.ts";

const TOPIC = "order.placed";
const GROUP = "billing.order.placed";
const WORKER = new URL("skip_worker.ts", import.meta.url);
const OWED = new URL("../../../relay.ts", import.meta.url);

const section = readText("docs/messaging/brokers.md").split("\n## ")
  .find((text) => text.startsWith("Skip a message that crashes its consumer"))!;
const commands = [...section.matchAll(/```sh\n([^]*?)```/g)].map(([, code]) => code!.replaceAll("\\\n", " ").trim());

for (const client of [platformatic, kafkajs]) {
  for (const hasCommitted of [true, false]) {
    const when = hasCommitted ? "after a commit" : "before the group's first commit";
    it(`skips a message that crashes ${client.name} ${when}`, async () => {
      await using kraft = await startKraft({ size: 1 });
      await using cleanup = new AsyncDisposableStack();
      const env = { DATABASE_URL: `file:${join(clusterFolder(cleanup), "billing.db")}` };
      const startWorker = () => cleanup.use(startProcess(WORKER, { args: [client.id, kraft.brokers[0]!], env }));
      await kraft.createTopic(TOPIC);
      await using broker = client.broker(kraft.brokers);
      async function publish(payload: string, id: string = crypto.randomUUID()): Promise<string> {
        await send(broker, message({ event_id: id, topic: TOPIC, payload }, { id, key: "order-1" }));
        return id;
      }
      async function isFound(id: string): Promise<boolean> {
        await using show = startProcess(OWED, { args: ["show", "--message-id", id], env });
        const { code } = await show.exited;
        assert.ok(code === 0 || code === 3, show.stderr.join("\n"));
        return code === 0;
      }

      if (hasCommitted) {
        await publish("committed");
        const healthy = startWorker();
        await healthy.line("handled committed");
        healthy.kill("SIGTERM");
        await healthy.exited;
      }
      const [, culprit] = [await publish("before"), await publish("fatal"), await publish("after")];
      const crashing = startWorker();
      assert.equal((await crashing.exited).signal, "SIGKILL", crashing.stderr.join("\n"));

      await waitForCluster("the killed member to leave", async () => {
        const { groups } = await kraft.administer((admin) => admin.describeGroups([GROUP]));
        return groups[0]!.members.length === 0;
      });
      const ends = await kraft.administer((admin) => admin.fetchTopicOffsets(TOPIC));
      const { partition } = ends.find(({ high }) => high !== "0")!;
      const offset = currentOffset(await runCommand(kraft, "--describe"), partition);
      assert.equal(offset !== undefined, hasCommitted);
      const printed = await runCommand(kraft, "--max-messages", {
        "--partition 2": `--partition ${partition}`,
        "--offset 1040": `--offset ${offset ?? "earliest"}`,
      });
      const records = [...printed.matchAll(/^Offset:(\d+)\t.*message-id:([\w-]+)/gm)];
      const missing = [];
      for (const [, offset, id] of records) if (!await isFound(id!)) missing.push({ offset: Number(offset), id });
      assert.deepEqual([missing[0]?.id, missing.length], [culprit, 2], printed);

      await runCommand(kraft, "--reset-offsets", {
        "order.placed:2": `order.placed:${partition}`,
        "--to-offset 1043": `--to-offset ${missing[0]!.offset + 1}`,
      });
      const restarted = startWorker();
      await restarted.line("handled after");
      await publish("replayed", culprit);
      await restarted.line("handled replayed");
      assert.deepEqual(restarted.stdout, ["handled after", "handled replayed"]);
    });
  }
}

/** Runs the page's command that has the flag, with this cluster's address and the other replacements. */
function runCommand({ brokers }: Kraft, flag: string, replacements: Record<string, string> = {}): Promise<string> {
  let command = commands.find((text) => text.includes(flag))!;
  for (const [example, actual] of Object.entries({ "localhost:9092": brokers[0]!, ...replacements })) {
    assert.ok(command.includes(example), `the page's command no longer has "${example}"`);
    command = command.replace(example, actual);
  }
  // Without a limit, the consumer would wait for further messages until the operator interrupts it.
  if (flag === "--max-messages") assert.match(command, /--timeout-ms/);
  const [script, ...args] = command.split(/\s+/);
  return runKafkaTool(script as KafkaScript, args);
}

/** Reads a partition's `CURRENT-OFFSET` from the table that `--describe` prints. */
function currentOffset(table: string, partition: number): string | undefined {
  const rows = table.split("\n").filter((line) => line.startsWith(GROUP)).map((line) => line.split(/\s+/));
  const offset = rows.find((row) => row[2] === `${partition}`)?.[3];
  return offset === "-" ? undefined : offset;
}
