import { partitionSuite } from "../brokers/partitions.ts";
import { startKraft } from "./kraft.ts";

partitionSuite({ name: "Kafka with kafkajs", start: startKraft, resendsByItself: true });
