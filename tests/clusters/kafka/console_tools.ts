/** Reads and writes records with Kafka's console tools, which use Java's client. */
import { runKafkaTool } from "../../support/kafka_programs.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";
import type { Kraft } from "./kraft.ts";

/** No part may contain a tab or a line break, and no header a comma. */
export interface TextRecord {
  readonly key: string | null;
  readonly headers: Readonly<Record<string, string>>;
  readonly value: string | null;
}

export interface PrintedRecord extends TextRecord {
  readonly partition: number;
}

/** Stands for a missing key, value or set of headers. */
const NULL = "<null>";

/** Reads a topic's first records with `kafka-console-consumer.sh`. */
export async function consoleConsume({ brokers }: Kraft, topic: string, count: number): Promise<PrintedRecord[]> {
  const format = ["print.partition=true", "print.headers=true", "print.key=true", `null.literal=${NULL}`];
  const output = await runKafkaTool("kafka-console-consumer.sh", [
    ...["--bootstrap-server", brokers.join(), "--topic", topic, "--from-beginning"],
    ...["--max-messages", `${count}`, "--timeout-ms", `${HANG_LIMIT_MS}`],
    ...format.flatMap((property) => ["--formatter-property", property]),
  ]);
  return output.split("\n").filter((line) => line.startsWith("Partition:")).map(parseRecord);
}

/** Writes records with `kafka-console-producer.sh`. */
export async function consoleProduce({ brokers }: Kraft, topic: string, records: readonly TextRecord[]): Promise<void> {
  const format = ["parse.headers=true", "parse.key=true", `null.marker=${NULL}`];
  await runKafkaTool("kafka-console-producer.sh", [
    ...["--bootstrap-server", brokers.join(), "--topic", topic],
    ...format.flatMap((property) => ["--reader-property", property]),
  ], records.map(formatRecord).join(""));
}

function parseRecord(line: string): PrintedRecord {
  const [partition, headers, key, value] = line.split("\t") as [string, string, string, string];
  const pairs = [...headers.matchAll(/([^:,]+):([^,]*)/g)].map(([, name, text]) => [name, text]);
  return {
    partition: Number(partition.slice("Partition:".length)),
    headers: Object.fromEntries(pairs),
    key: key === NULL ? null : key,
    value: value === NULL ? null : value,
  };
}

function formatRecord({ key, headers, value }: TextRecord): string {
  const pairs = Object.entries(headers).map(([name, text]) => `${name}:${text}`);
  return `${pairs.join() || NULL}\t${key ?? NULL}\t${value ?? NULL}\n`;
}
