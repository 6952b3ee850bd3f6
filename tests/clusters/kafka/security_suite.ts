/** Logins, TLS and ACLs on a real node. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { inspect, isDeepStrictEqual } from "node:util";
import { readinessAfterFailure, REJECTED } from "../../brokers/readiness.ts";
import { message, send } from "../../brokers/suite.ts";
import { type Logs, recordLogs } from "../../suite/outbox/logs.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { KafkaClient } from "./clients.ts";
import { type Kraft, sharedKraft } from "./kraft.ts";
import { OrderPlaced, OrderShipped, startReader, startShop } from "./security_application.ts";
import {
  grant,
  type Login,
  loginAs,
  makeIdentity,
  MECHANISMS,
  revoke,
  type Right,
  SECRET,
  WITH_ACLS,
  withTls,
} from "./security_cluster.ts";

const READY = [200, { status: "ready" }];
const FORBIDDEN = [200, {
  status: "ready",
  warnings: ['consumer "reader" cannot receive from its broker: wrong setup or permissions'],
}];
const WRONG_PASSWORD = `wrong-${SECRET}`;
const SETTINGS_UNREAD = /cannot check that topics have cleanup\.policy=delete/;
/** The clients have different words for Kafka's two errors. */
const TOPIC_REFUSED = /topic.authorization.failed|not authorized to access topic|may not read the topic/i;
const GROUP_REFUSED = /group.authorization.failed|not authorized to access group|may not use the group/i;
const UNTRUSTED = /self.signed|certificate verify|unable to verify|unknown ?issuer|trusts the cluster's certificate/i;

export function securitySuite(client: KafkaClient): void {
  describe(`${client.name} with SCRAM over TLS`, () => {
    const identity = makeIdentity();
    const cluster = sharedKraft(withTls(identity));
    loginTests(client, cluster, { ca: identity.certificate });
    certificateTests(client, cluster);
  });
  describe(`${client.name} with SCRAM and ACLs`, () => {
    const cluster = sharedKraft(WITH_ACLS);
    publisherAclTests(client, cluster);
    consumerAclTests(client, cluster);
  });
}

/** A new topic, clients for it, and the rights that they need. Starts recording the log. */
async function openScene(client: KafkaClient, cluster: Kraft, login: Login = {}) {
  const logs = await recordLogs();
  const prefix = `${crypto.randomUUID().slice(0, 8)}.`;
  const topic = `${prefix}order.placed`;
  await cluster.createTopic(topic);
  const { securedBrokers } = cluster;
  return {
    cluster,
    logs,
    prefix,
    topic,
    rights: {
      write: ["shop", "WRITE", "TOPIC", topic],
      read: ["reader", "READ", "TOPIC", topic],
      describe: ["reader", "DESCRIBE", "TOPIC", topic],
      group: ["reader", "READ", "GROUP", `${prefix}reader.order.placed`],
    } satisfies Record<string, Right>,
    broker: () => client.broker(securedBrokers, { prefix, connection: loginAs(client, "shop", login) }),
    subscription: () => client.subscription(securedBrokers, { prefix, connection: loginAs(client, "reader", login) }),
  };
}

type Scene = Awaited<ReturnType<typeof openScene>>;
type Reader = Awaited<ReturnType<typeof startReader>>;

function loginTests(client: KafkaClient, cluster: () => Promise<Kraft>, login: Login): void {
  for (const mechanism of MECHANISMS) {
    it(`publishes and consumes with ${mechanism}`, async () => {
      await assertWorks(await openScene(client, await cluster(), { ...login, mechanism }));
    });
  }

  it("fails a consumer's readiness for a wrong password, and never shows the password", async () => {
    const { subscription, logs } = await openScene(client, await cluster(), { ...login, password: WRONG_PASSWORD });
    await using reader = await startReader(subscription());
    await until(logs, "the consumer to end", () => reader.errors.length > 0);
    assertNoPassword(reader.errors, logs);
    assert.deepEqual(await readinessAfterFailure(subscription()), REJECTED, reader.errors[0]!);
  });

  it("names a publisher's wrong password, uses no attempt, and never shows the password", async () => {
    const scene = await openScene(client, await cluster(), { ...login, password: WRONG_PASSWORD });
    await assertPublisherWaits(scene, /credentials rejected/);
  });
}

function certificateTests(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  const openUntrusting = async () => openScene(client, await cluster(), { ca: makeIdentity().certificate });

  it("names an untrusted certificate in the publisher's error, and uses no attempt", async () => {
    assert.match(await assertPublisherWaits(await openUntrusting(), /no connection/), UNTRUSTED);
  });

  it("names an untrusted certificate in the consumer's error", async () => {
    const { subscription, logs } = await openUntrusting();
    await using reader = await startReader(subscription());
    await until(logs, "the consumer to end", () => reader.errors.length > 0);
    assert.match(reader.errors[0]!, UNTRUSTED);
    assert.deepEqual(await reader.readiness(), [200, {
      status: "ready",
      warnings: ['consumer "reader" cannot receive from its broker: no connection'],
    }]);
    assert.equal(reader.starts, 0);
    assertNoPassword(reader.errors, logs);
  });
}

function publisherAclTests(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  it("needs only WRITE on the topic to publish, and READ on the topic and the group to consume", async () => {
    const scene = await openScene(client, await cluster());
    await grant(scene.cluster, scene.rights.write, scene.rights.read, scene.rights.group);
    await assertWorks(scene);
    assert.match(scene.logs.problems().join(), SETTINGS_UNREAD);
  });

  for (const mayDescribe of [false, true]) {
    const which = mayDescribe ? "may only describe" : "has no right to";
    it(`fails only the topic that the publisher ${which}, says why, and recovers`, async () => {
      const scene = await openScene(client, await cluster());
      const forbidden = `${scene.prefix}order.shipped`;
      await scene.cluster.createTopic(forbidden);
      await grant(scene.cluster, scene.rights.write);
      if (mayDescribe) await grant(scene.cluster, ["shop", "DESCRIBE", "TOPIC", forbidden]);
      const broker = scene.broker();
      await using shop = await startShop(broker);
      await shop.fire(OrderPlaced(1), OrderShipped(2));
      await untilSettled(scene.logs, shop);
      await shop.fire(OrderPlaced(3));
      const rows = await untilSettled(scene.logs, shop);
      assert.deepEqual(rows.map(({ status }) => status), ["succeeded", "dead", "succeeded"]);
      assert.match(rows[1]!.lastError!, new RegExp(`topic "${forbidden}" of kafka: this user may not write to it`));

      await grant(scene.cluster, ["shop", "WRITE", "TOPIC", forbidden]);
      // A client may remember the refusal until it next asks for metadata.
      const isAccepted = () => send(broker, message(4, { topic: "order.shipped" })).then(() => true, () => false);
      await until(scene.logs, "the same broker to publish to that topic", isAccepted);
      assert.deepEqual(await scene.cluster.read(forbidden), ["4"]);
    });
  }
}

function consumerAclTests(client: KafkaClient, cluster: () => Promise<Kraft>): void {
  const faults = {
    "a topic that it has no right to": { has: ["group"], lacks: "read", reason: TOPIC_REFUSED },
    "a topic that it may only describe": { has: ["group", "describe"], lacks: "read", reason: TOPIC_REFUSED },
    "a forbidden group": { has: ["read"], lacks: "group", reason: GROUP_REFUSED },
  } as const;

  for (const [fault, { has, lacks, reason }] of Object.entries(faults)) {
    // Only @platformatic/kafka passes on why it cannot find a group's coordinator.
    const isNamed = client.id === "platformatic" || lacks !== "group";
    it(`${isNamed ? "names" : "waits for"} ${fault} when a consumer starts, and recovers`, async () => {
      const scene = await openScene(client, await cluster());
      const { rights } = scene;
      await grant(scene.cluster, rights.write, ...has.map((name) => rights[name]));
      await using shop = await startShop(scene.broker());
      await shop.fire(OrderPlaced(1));
      await using reader = await startReader(scene.subscription());
      if (isNamed) await untilRefused(scene.logs, reader, reason);
      else if (client.id === "kafkajs") {
        await until(scene.logs, "the advice", () => /may use the group/.test(scene.logs.everything));
      } else await until(scene.logs, "the consumer to start", () => reader.starts > 0);
      assert.deepEqual(reader.handled, []);

      await grant(scene.cluster, rights[lacks]);
      await untilRecovered(scene.logs, reader, [1]);
    });

    it(`names ${fault} when a running consumer loses access, and recovers`, async () => {
      const scene = await openScene(client, await cluster());
      const { rights } = scene;
      await grant(scene.cluster, rights.write, rights[lacks], ...has.map((name) => rights[name]));
      await using shop = await startShop(scene.broker());
      await using reader = await startReader(scene.subscription());
      await shop.fire(OrderPlaced(1));
      await untilRecovered(scene.logs, reader, [1]);

      await revoke(scene.cluster, rights[lacks]);
      await untilRefused(scene.logs, reader, reason);
      await shop.fire(OrderPlaced(2));
      await grant(scene.cluster, rights[lacks]);
      await untilRecovered(scene.logs, reader, [1, 2]);
      assert.deepEqual(reader.errors, [], "it recovers without a restart");
    });
  }
}

/** Checks that an event reaches its handler, and that the consumer commits its offset. */
async function assertWorks({ cluster, logs, topic, rights, broker, subscription }: Scene): Promise<void> {
  await using shop = await startShop(broker());
  await using reader = await startReader(subscription());
  await shop.fire(OrderPlaced(1));
  await untilRecovered(logs, reader, [1]);
  await until(logs, "the commit", async () => {
    const [offsets] = await cluster.administer((admin) =>
      admin.fetchOffsets({ groupId: rights.group[3], topics: [topic] })
    );
    return offsets!.partitions.some(({ offset }) => offset === "1");
  });
  assert.deepEqual((await untilSettled(logs, shop)).map(({ status }) => status), ["succeeded"]);
  const problems = logs.problems().filter((line) => !SETTINGS_UNREAD.test(line));
  assert.doesNotMatch(reader.errors.join() + problems.join(), /credentials|permissions|authoriz/i);
  assertNoPassword(reader.errors, logs);
}

/** Returns the message of the error that a send gets. */
async function assertPublisherWaits({ logs, broker: open }: Scene, cause: RegExp): Promise<string> {
  const broker = open();
  await using shop = await startShop(broker);
  await shop.fire(OrderPlaced(1));
  await until(logs, `the log to say ${cause}`, () => cause.test(logs.problems("delivery").join()));
  const error = await send(broker, message(2)).then(() => assert.fail("it was sent"), (error) => error);
  const rows = await shop.deliveries();
  assert.deepEqual(rows.map(({ attempts, completedAt }) => [attempts, completedAt]), [[0, null]]);
  assertNoPassword([error, rows], logs);
  return error.message;
}

function assertNoPassword(errors: readonly unknown[], logs: Logs): void {
  const everything = { depth: Infinity, maxArrayLength: Infinity, maxStringLength: Infinity };
  assert.doesNotMatch(inspect([errors, logs.records], everything), new RegExp(SECRET));
}

async function untilSettled(logs: Logs, shop: Awaited<ReturnType<typeof startShop>>) {
  await until(logs, "every delivery to end", async () => (await shop.deliveries()).every((row) => row.completedAt));
  return await shop.deliveries();
}

/** Waits until the probe names the cause, and the consumer's error or log has Kafka's reason. */
async function untilRefused(logs: Logs, reader: Reader, reason: RegExp): Promise<void> {
  await untilReadiness(logs, reader, FORBIDDEN);
  assert.match([...reader.errors, ...logs.problems("consuming")].join("\n"), reason);
}

async function untilRecovered(logs: Logs, reader: Reader, handled: number[]): Promise<void> {
  await until(logs, "the handler", () => reader.handled.length >= handled.length);
  await untilReadiness(logs, reader, READY);
  assert.deepEqual(reader.handled, handled);
}

async function untilReadiness(logs: Logs, reader: Reader, expected: unknown): Promise<void> {
  let found: unknown;
  const isExpected = async () => isDeepStrictEqual(found = await reader.readiness(), expected);
  await until(logs, "/readyz", isExpected).catch((error) => {
    assert.deepEqual(found, expected, `${error.message}\n/readyz: ${JSON.stringify(found)}\n${reader.errors.at(-1)}`);
  });
}

async function until(logs: Logs, what: string, condition: () => unknown): Promise<void> {
  await waitFor(condition, { what, everyMs: 100 }).catch((error) => {
    throw new Error(`${error.message}. The log has:\n${[...new Set(logs.problems())].join("\n")}`);
  });
}
