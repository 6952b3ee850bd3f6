import { type Mutant, mutantsOf } from "./mutant.ts";

const STALLED = "tests/brokers/rabbitmq/stalled_topic.test.ts";
const STALL_WATCH = "tests/core/publishing/stall_watch.test.ts";
const RECOVERY = "tests/brokers/rabbitmq/recovery.test.ts";

/** Mutants of the code that gets past a silent or cut-off node of a broker's cluster. */
export const brokerClusterMutants: readonly Mutant[] = [
  ...mutantsOf("src/brokers/shared/stall_watch.ts", STALL_WATCH, [
    ["stall: each node gets the whole time", "this.#movedAt = now;", "", "each further node"],
    ["stall: progress ends it", "this.#stalls.delete(work);", "", "has made progress"],
    ["stall: it is logged once", "stall.isLogged = true;", "", "one warning"],
  ]),
  ...mutantsOf("src/brokers/nats/connection.ts", STALL_WATCH, [
    ["NATS: a client leaves a cut-off server", "connection.reconnect?.().catch(() => {});", "", "is left by"],
    ["NATS: a single server is kept", "Boolean(connectionOf(client)?.info?.cluster) && ", "", "not in a cluster"],
  ]),
  ...mutantsOf("src/brokers/redis/broker.ts", "tests/clusters/brokers/redis_cluster.test.ts", [
    ["Redis Cluster: the publisher leaves a silent primary", "await refreshSlots(client);", "", "leader is frozen"],
  ]),
  ...mutantsOf("src/brokers/redis/broker.ts", "tests/brokers/redis/cluster_client.test.ts", [
    ["Redis Cluster: an abandoned attempt is made again", "resumeConnecting(client);", "", "abandoned"],
  ]),
  ...mutantsOf("src/brokers/redis/ioredis.ts", "tests/brokers/redis/cluster_client.test.ts", [
    ["Redis Cluster: a closed client stays closed", "hasOpenAttempt.get(client) && ", "", "leaves the client closed"],
    ["Redis Cluster: a client that gave up stays closed", ', "end"]', "]", "has given up"],
    ["Redis Cluster: an earlier attempt is followed", 'ioredis.status === "connecting"', "false", "began before"],
  ]),
  ...mutantsOf("src/brokers/redis/subscription.ts", "tests/clusters/brokers/redis_sentinel.slow.test.ts", [
    ["Sentinel: a consumer waits for the search", "await untilPrimaryFound(connection, signal);", "", "a lost host"],
  ]),
  ...mutantsOf("src/brokers/redis/ioredis.ts", "tests/brokers/redis/cut_off_sentinel.test.ts", [
    ["Sentinel: a consumer asks another", "count % sentinels.length", "0", "closes all its clients"],
    ["Sentinel: failoverDetector is got past", "if (options?.failoverDetector)", "if (false)", "left by a publisher"],
  ]),
  ...mutantsOf("src/brokers/redis/broker.ts", "tests/brokers/redis/cut_off_sentinel.test.ts", [
    ["Sentinel: a publisher asks another", "mustLeave && askNextSentinel(client)", "mustLeave", "left by a publisher"],
  ]),
  ...mutantsOf("src/brokers/rabbitmq/broker.ts", STALLED, [
    ["RabbitMQ: a stalled publisher moves", "? known : []", "? [] : []", "no confirms"],
    ["RabbitMQ: a move spares healthy topics", "? known : []", "? [...topics] : []", "resends"],
    ["RabbitMQ: a confirm ends a stall", "this.#watch.onProgress(workOf(topic));", ";", "no confirms"],
  ]),
  ...mutantsOf("src/brokers/rabbitmq/tasks.ts", STALLED, [
    ["RabbitMQ: a stalled task backend moves", " || sender.hasEnded", "", "moves the backend"],
    ["RabbitMQ: a long task holds up no other", "mayOverlap: true", "mayOverlap: false", "works beside", RECOVERY],
  ]),
  ...mutantsOf("src/brokers/rabbitmq/node_probe.ts", RECOVERY, [
    ["RabbitMQ: a stalled consumer moves", ".consumerCount === 0", ".consumerCount < 0", "idle queue"],
    ["RabbitMQ: an idle consumer stays", ".consumerCount === 0", ".consumerCount >= 0", "idle queue"],
  ]),
];
