import assert from "node:assert/strict";
import { it } from "node:test";
import type { IncomingMessage } from "../../../mod.ts";
import { message, send, type Worker, worker } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { SCENARIO_LIMIT } from "../brokers/scenarios.ts";
import { type ClientOptions, type KafkaClient, openPlace } from "./clients.ts";
import type { Kraft } from "./kraft.ts";

const REBALANCES = 100;
const PARTITIONS = 6;
const KEYS = 50;
/** The group grows to this many workers, and shrinks to one. */
const MAX_WORKERS = 3;

/** Longer than any wait, so that a member that is left behind in the group fails the test instead of slowing it. */
export const ENDLESS_MS = 20 * 60_000;

/** Workers join and leave while a publisher keeps ahead of them. After each change, every worker must get messages. */
export function rebalanceTest(
  title: string,
  client: KafkaClient,
  cluster: () => Promise<Kraft>,
  options: ClientOptions,
) {
  it(`${title}: ${REBALANCES} rebalances under load stall nothing and lose nothing`, SCENARIO_LIMIT, async () => {
    const logs = await recordLogs();
    const kraft = await cluster();
    await using place = openPlace(client, kraft.brokers, options);
    await kraft.createTopic(place.topic, { partitions: PARTITIONS });

    const handled = new Set<number>();
    async function receive({ body }: IncomingMessage): Promise<void> {
      await takeTime(2);
      handled.add(Number(new TextDecoder().decode(body)));
    }
    let sent = 0;
    let isPublishing = true;
    const publishing = (async () => {
      while (isPublishing) {
        await send(place.broker, ...Array.from({ length: KEYS }, (_, key) => message(sent++, { key: `order-${key}` })));
        await waitFor(() => !isPublishing || sent - handled.size < 6 * KEYS, { what: "the workers to keep up" });
      }
    })();
    publishing.catch(() => {}); // awaited below

    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(() => void (isPublishing = false));
    const workers: Worker[] = [];
    const join = async () => workers.push(cleanup.use(await worker(place, "search", { receive, concurrency: 4 })));
    await join();
    // The first member of a new cluster may have to wait for the coordinator to load.
    const loggedAtStart = logs.everything.length;
    for (let change = 0; change < REBALANCES; change++) {
      const isGrowing = Math.floor(change / (MAX_WORKERS - 1)) % 2 === 0;
      // The oldest worker leads the group. It leaves in every other round.
      if (isGrowing) await join();
      else await workers.splice(change % 2 === 0 ? 0 : -1, 1)[0]!.stop();
      const before = workers.map(({ taken }) => taken.length);
      const isWorking = () => workers.every(({ taken }, index) => taken.length > before[index]! + KEYS);
      await waitFor(isWorking, { what: `every worker to get messages after change ${change}` });
      // Without this, a worker that is still on its old partitions would hide that others have no owner.
      const sentBefore = sent;
      await waitFor(() => isComplete(handled, sentBefore), { what: `every partition to move after change ${change}` });
    }
    isPublishing = false;
    await publishing;

    await waitFor(() => handled.size === sent, { what: "every message" });
    for (const numbers of Map.groupBy(handled, (n) => n % KEYS).values()) {
      assert.deepEqual(numbers, numbers.toSorted((a, b) => a - b), "a key's messages were first handled out of order");
    }
    assert.doesNotMatch(logs.everything.slice(loggedAtStart), /could not consume|Kafka deleted/);
  });
}

/** Whether each key's last message among the first `count` has been handled. */
function isComplete(handled: ReadonlySet<number>, count: number): boolean {
  return Array.from({ length: KEYS }, (_, back) => count - 1 - back).every((n) => handled.has(n));
}
