/** Runs librdkafka's mock cluster under Deno. Prints its addresses, then runs each line of stdin as a command. */
import process from "node:process";
import { createInterface } from "node:readline";

const PRODUCE_API = 0;
const size = Number(process.argv[3]);

const { symbols: lib } = Deno.dlopen(process.argv[2]!, {
  rd_kafka_new: { parameters: ["i32", "pointer", "buffer", "usize"], result: "pointer" },
  rd_kafka_mock_cluster_new: { parameters: ["pointer", "i32"], result: "pointer" },
  rd_kafka_mock_cluster_bootstraps: { parameters: ["pointer"], result: "pointer" },
  rd_kafka_mock_push_request_errors_array: { parameters: ["pointer", "i16", "usize", "buffer"], result: "void" },
  rd_kafka_mock_broker_set_down: { parameters: ["pointer", "i32"], result: "i32" },
  rd_kafka_mock_broker_set_up: { parameters: ["pointer", "i32"], result: "i32" },
  rd_kafka_mock_topic_create: { parameters: ["pointer", "buffer", "i32", "i32"], result: "i32" },
  rd_kafka_mock_topic_set_error: { parameters: ["pointer", "buffer", "i32"], result: "void" },
  rd_kafka_mock_partition_set_leader: { parameters: ["pointer", "buffer", "i32", "i32"], result: "i32" },
});

const cluster = lib.rd_kafka_mock_cluster_new(lib.rd_kafka_new(0, null, new Uint8Array(512), 512n), size);
const cString = (text: string) => new TextEncoder().encode(`${text}\0`);

const commands = {
  down: (brokerId: number) => lib.rd_kafka_mock_broker_set_down(cluster, brokerId),
  up: (brokerId: number) => lib.rd_kafka_mock_broker_set_up(cluster, brokerId),
  answerWith: (...codes: number[]) =>
    lib.rd_kafka_mock_push_request_errors_array(cluster, PRODUCE_API, BigInt(codes.length), Int32Array.from(codes)),
  createTopic(topic: string) {
    lib.rd_kafka_mock_topic_create(cluster, cString(topic), size, size);
    for (let partition = 0; partition < size; partition++) commands.moveLeader(topic, partition, partition + 1);
  },
  moveLeader: (topic: string, partition: number, brokerId: number) =>
    lib.rd_kafka_mock_partition_set_leader(cluster, cString(topic), partition, brokerId),
  setTopicError: (topic: string, code: number) => lib.rd_kafka_mock_topic_set_error(cluster, cString(topic), code),
};

console.log(Deno.UnsafePointerView.getCString(lib.rd_kafka_mock_cluster_bootstraps(cluster)!));
for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...values] = JSON.parse(line) as [keyof typeof commands, ...unknown[]];
  Reflect.apply(commands[name], undefined, values);
  console.log("done");
}
process.exit();
