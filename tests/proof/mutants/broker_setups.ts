import { type Mutant, mutantsOf } from "./mutant.ts";

const REDIS = "tests/brokers/redis/lossy_setup.test.ts";
const SENTINEL = "tests/brokers/redis/cut_off_sentinel.test.ts";
const SHARD = "tests/brokers/redis/cluster_replica.test.ts";
const TRIM = "tests/brokers/redis/full.test.ts";
const NATS = "tests/brokers/nats/lossy_setup.test.ts";
const NATS_CLUSTER = "tests/clusters/brokers/nats_replicas.slow.test.ts";
const RABBITMQ = "tests/brokers/rabbitmq/shared_queue.test.ts";
const PRODUCERS = "tests/core/publishing/lossy_producers.test.ts";
const GROUPS = "tests/clusters/kafka/shared_group.slow.test.ts";

/** Mutants of the guards against broker setups that lose messages, or give them to the wrong consumer. */
export const brokerSetupMutants: readonly Mutant[] = [
  ...mutantsOf("src/util/failure_policy.ts", REDIS, [
    ["setup: a refusal uses no attempt", 'lossySetup: ["outage"', 'lossySetup: ["delivery"', "with the remedy"],
  ]),
  ...mutantsOf("src/brokers/shared/server_state.ts", REDIS, [
    ["setup: settings are read again", "< timeouts.serverStateMs", "< Infinity", "can evict"],
  ]),
  ...mutantsOf("src/brokers/redis/durability.ts", REDIS, [
    ["setup: Redis needs a file or a replica", '"aof_enabled") !== "0"', '"aof_enabled") !== "2"', "replica is gone"],
    ["setup: Redis may not evict", "this.#evictionRisk(info) ?? ", "", "can evict"],
    ["setup: Redis's replica is waited for", "replicas.length > 0 ||", "false ||", "what the replica has"],
    ["setup: a frozen replica is waited for", "replicas.length > 0", "replicas.some(isWorking)", "replica lags"],
    ["setup: a former primary is not refused", 'fieldOf(info, "role") === "slave"', "false", "former primary"],
    ["setup: a wrapper's Sentinel is seen", "Number(reply[1]) > 0", "false", "hides the Sentinels", SENTINEL],
    [
      "setup: a cluster's wrapper is refused",
      "isClustered && !isSingleConnection(server)",
      "false",
      "a wrapper",
      SHARD,
    ],
    ["setup: a cluster's replicas are counted", "if (isClustered) return", "if (false) return", "declared", SHARD],
  ]),
  ...mutantsOf("src/brokers/redis/info.ts", REDIS, [
    ["setup: a frozen replica replaces no file", "* 1000 < WAIT_TIMEOUT_MS", "* 1000 < Infinity", "replica lags"],
  ]),
  ...mutantsOf("src/brokers/redis/durable_writer.ts", REDIS, [
    ["setup: retries add no copies", "if (this.#isBehind)", "if (false)", "no further copy"],
  ]),
  ...mutantsOf("src/brokers/redis/causes.ts", TRIM, [
    ["setup: a full Redis denies nothing", "!isOutOfMemory(error) && ", "", "was out of memory"],
  ]),
  ...mutantsOf("src/brokers/redis/stream_writer.ts", TRIM, [
    ["setup: Redis is checked after a write", "server.\n    await this.#state.get();", "server.", "client held", REDIS],
    ["setup: a burst is trimmed", "++this.#writes % this.#writesPerTrim === 0", "false", "consumer that is behind"],
  ]),
  ...mutantsOf("src/brokers/redis/trim.ts", TRIM, [
    ["setup: unacknowledged entries are kept", "group.pending > 0", "false", "not acknowledged"],
    ["setup: the slowest group is found", "sortable(id) < sortable(keep)", "id < keep", "not acknowledged"],
    ["setup: a stream without a group is kept", 'return {"unread"}', 'keep = "9999999999999-0"', "has no group"],
  ]),
  ...mutantsOf("src/brokers/redis/consumer_group.ts", "tests/brokers/redis/trimmed_pending.test.ts", [
    ["setup: Redis 6's trimmed entries are acknowledged", "await this.#acknowledgeTrimmed();", ";", "were trimmed"],
  ]),
  ...mutantsOf("src/brokers/nats/stream.ts", NATS, [
    ["setup: a NATS stream in memory is refused", 'storage === "memory"', "false", "unless loss is accepted"],
    [
      "setup: an asynchronous NATS stream is refused",
      'persist_mode === "async"',
      'persist_mode === ""',
      "about a stream",
    ],
    ["setup: one NATS replica is refused", "config.num_replicas === 1", "false", "until it gets more", NATS_CLUSTER],
    ["setup: NATS's limit on messages", "max_msgs > 0 || ", "", "unless loss is accepted"],
    ["setup: NATS's limit on bytes", " || max_bytes > 0", "", "unless loss is accepted"],
    ["setup: NATS's limit per subject", "max_msgs_per_subject > 0", "false", "unless loss is accepted"],
    ["setup: owed's NATS stream discards nothing", '      discard: "new",\n', "", "a limit that is added"],
    ["setup: a NATS cluster gets replicas", "create(CLUSTER_REPLICAS)", "create(1)", "three servers", NATS_CLUSTER],
    ["setup: a degraded NATS cluster gets no single copy", "code === NOT_A_CLUSTER", "code", "is down", NATS_CLUSTER],
  ]),
  ...mutantsOf("src/brokers/nats/broker.ts", NATS, [
    ["setup: a NATS stream is read again", "this.#mayReadStream && ", "false && ", "once it is changed"],
    ["setup: NATS's duplicate of nothing is no confirmation", "ack?.seq === 0", "false", "never stored"],
    [
      "setup: a NATS 2.10 cluster confirms no rejected message",
      "ack?.seq === 0",
      "false",
      "only once it is stored",
      NATS_CLUSTER,
    ],
  ]),
  ...mutantsOf("src/brokers/rabbitmq/queue_claim.ts", RABBITMQ, [
    ["setup: a RabbitMQ queue serves one exchange", "`${queue} of ${exchange}`", "queue", "binds and takes nothing"],
  ]),
  ...mutantsOf("src/brokers/rabbitmq/subscription.ts", RABBITMQ, [
    ["claims: a foreign message is refused", "sources.has(source)", "true", "upgraded first"],
    ["claims: a foreign message ends a claim", "{ ifUnused: false }", "{ ifUnused: true }", "upgraded first"],
    ["claims: a refusal leaves no claim", 'causeOf(error) === "misconfigured"', "false", "leaves no claim"],
    ["claims: a refusal keeps earlier claims", "{ ifUnused: true }", "{ ifUnused: false }", "leaves no claim"],
  ]),
  ...mutantsOf("src/brokers/aws/resources.ts", "tests/brokers/aws/topic.test.ts", [
    ["setup: an SQS queue serves one topic", "refuseOtherTopic(policy, grant, QueueName);", "", "another SNS topic"],
  ]),
  ...mutantsOf("src/brokers/aws/broker.ts", "tests/brokers/aws/topic.test.ts", [
    ["setup: SNS's messages pass filters", "filterable: true", "filterable: false", "no attribute with JSON"],
  ]),
  ...mutantsOf("src/brokers/kafka/kafkajs_connection.ts", PRODUCERS, [
    ["setup: kafkajs may not be idempotent", "idempotenceRiskOf(producer));", "undefined);", "idempotent"],
  ]),
  ...mutantsOf("src/brokers/kafka/platformatic/connection.ts", PRODUCERS, [
    ["setup: Platformatic's key serializer is refused", "!serializesKeys(producer) && ", "", "any serializer"],
    [
      "setup: Platformatic's other serializers are refused",
      " && !hasSerializerOptions(producer)",
      "",
      "any serializer",
    ],
  ]),
  ...mutantsOf("src/brokers/kafka/kafkajs_membership.ts", GROUPS, [
    ["setup: a group of kafkajs reads one topic", "if (error) throw error;", "", "(?<!@platformatic/kafka) is refused"],
  ]),
  ...mutantsOf(
    "src/brokers/kafka/platformatic/member.ts",
    GROUPS,
    [
      [
        "setup: a group of Platformatic reads one topic",
        "if (error) this.#crashed.abort(error);",
        "",
        "(?<!kafkajs) is refused",
      ],
    ],
  ),
];
