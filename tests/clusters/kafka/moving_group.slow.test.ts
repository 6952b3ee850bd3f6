/** Moves a running application from kafkajs to `@platformatic/kafka`, as the manual describes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Partitioners } from "kafkajs";
import { message, send, type Worker, worker } from "../../brokers/suite.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type ClientOptions, kafkajs, openPlace, type Place, platformatic } from "./clients.ts";
import { consoleConsume } from "./console_tools.ts";
import { sharedKraft } from "./kraft.ts";
import { expectReceived, groupOf, placeWithTopic, publishNumbers, range, withOutages } from "./workload.ts";

/** A group's members must have an assigner in common. The second is the client's default, for after the move. */
const MOVING = { protocols: [{ name: "RoundRobinAssigner", version: 0 }, { name: "roundrobin", version: 1 }] };

const cluster = sharedKraft({ size: 1 });

/** The same topic and group, with the new client. */
async function moved({ prefix }: Place, consumer: ClientOptions["consumer"] = {}): Promise<Place> {
  return openPlace(platformatic, (await cluster()).brokers, { prefix, consumer });
}

describe("a group that moves from kafkajs to @platformatic/kafka", () => {
  it("resumes at the committed offsets if the old workers stop first", async () => {
    await using old = await placeWithTopic(kafkajs, await cluster());
    await using next = await moved(old);
    await publishNumbers(old, range(0, 40));
    await using before = await worker(old, "search");
    await expectReceived(range(0, 40), before);
    await before.stop();
    await publishNumbers(old, range(40, 80));
    await using after = await worker(next, "search");
    await expectReceived(range(40, 80), after);
  });

  it("keeps a new worker with default settings out, as an outage, until the old ones have stopped", async () => {
    await using old = await placeWithTopic(kafkajs, await cluster());
    await using next = await moved(old);
    const watched = withOutages(next);
    await using before = await worker(old, "search");
    let isReady = false;
    const joining = worker(watched, "search").finally(() => isReady = true);
    await waitFor(() => watched.outages.length > 0, { what: "the refusal" });
    await publishNumbers(old, range(0, 20));
    await expectReceived(range(0, 20), before);
    assert.deepEqual([isReady, watched.outages[0]], [false, "wrong setup or permissions"]);
    await before.stop();
    await publishNumbers(old, range(20, 40));
    await using after = await joining;
    await expectReceived(range(20, 40), after);
    assert.equal(watched.outages.at(-1), null);
  });

  it("loses nothing in a rolling move, with either client as the leader", async () => {
    const kraft = await cluster();
    await using cleanup = new AsyncDisposableStack();
    const old = cleanup.use(await placeWithTopic(kafkajs, kraft));
    const moving = withOutages(cleanup.use(await moved(old, MOVING)));
    const settled = withOutages(cleanup.use(await moved(old)));
    const workers: Worker[] = [];
    const running = new Set<Worker>();
    let count = 0;

    /** Publishes throughout a change of members, and until each of them receives with this assigner. */
    async function change(assigner: string, work: () => Promise<unknown>): Promise<void> {
      let marks: Map<Worker, number> | undefined;
      const changing = work().then(() => marks = new Map([...running].map((one) => [one, one.taken.length])));
      await Promise.all([
        changing,
        waitFor(async () => {
          await publishNumbers(old, [count++]);
          return marks !== undefined && [...marks].every(([one, mark]) => one.taken.length >= mark + 5);
        }, { what: "every member to receive", everyMs: 20 }),
      ]);
      const { groups } = await kraft.administer((admin) => admin.describeGroups([groupOf(old)]));
      assert.deepEqual([groups[0]!.protocol, groups[0]!.members.length], [assigner, running.size]);
    }
    async function start(place: Pick<Place, "subscription">, assigner: string): Promise<Worker> {
      await change(assigner, async () => {
        const one = cleanup.use(await worker(place, "search"));
        workers.push(one);
        running.add(one);
      });
      return workers.at(-1)!;
    }
    async function stop(one: Worker, assigner: string): Promise<void> {
      running.delete(one);
      await change(assigner, one.stop);
    }

    // The first member leads for as long as it stays.
    const first = await start(old, "RoundRobinAssigner");
    const second = await start(moving, "RoundRobinAssigner");
    await stop(first, "RoundRobinAssigner");
    // As in a rollback. The new client now leads.
    const third = await start(old, "RoundRobinAssigner");
    await stop(third, "RoundRobinAssigner");
    // A later release drops the setting.
    await start(settled, "roundrobin");
    await stop(second, "roundrobin");
    await expectReceived(range(0, count), ...workers);
    assert.deepEqual([moving.outages, settled.outages], [[], []]);
  });

  it("lets a new worker wait without a partition under an old leader, and then take over", async () => {
    await using old = await placeWithTopic(kafkajs, await cluster(), { partitions: 1 }, {
      // kafkajs assigns in the order of the members' ids, which start with their client ids.
      connection: { clientId: "a" },
    });
    await using next = await moved(old, MOVING);
    await using before = await worker(old, "search");
    await using after = await worker(next, "search");
    await publishNumbers(old, range(0, 20));
    await expectReceived(range(0, 20), before);
    await before.stop();
    await publishNumbers(old, range(20, 40));
    await expectReceived(range(20, 40), after);
  });
});

describe("a publisher that moves from kafkajs to @platformatic/kafka", () => {
  const KEYS = range(0, 100).map((n) => `order-${n ** 3}`);

  /** Publishes every key with both clients, and returns those that changed their partition. */
  async function movedKeys(createPartitioner: unknown): Promise<string[]> {
    const kraft = await cluster();
    // With a power of two, clients that treat the hash's sign differently would still agree.
    await using old = await placeWithTopic(kafkajs, kraft, { partitions: 7 }, { producer: { createPartitioner } });
    await using next = await moved(old);
    for (const { broker } of [old, next]) await send(broker, ...KEYS.map((key) => message(null, { key })));
    const records = await consoleConsume(kraft, old.topic, 2 * KEYS.length);
    assert.equal(records.length, 2 * KEYS.length);
    const partitionsOf = (key: string) => new Set(records.filter((one) => one.key === key).map((one) => one.partition));
    return KEYS.filter((key) => partitionsOf(key).size > 1);
  }

  it("keeps each key on its partition after DefaultPartitioner", async () => {
    assert.deepEqual(await movedKeys(Partitioners.DefaultPartitioner), []);
  });

  it("moves some keys to other partitions after LegacyPartitioner", async () => {
    assert.notDeepEqual(await movedKeys(Partitioners.LegacyPartitioner), []);
  });
});
