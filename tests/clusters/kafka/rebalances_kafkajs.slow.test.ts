import { kafkajs } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { ENDLESS_MS, rebalanceTest } from "./rebalances.ts";

rebalanceTest(kafkajs.name, kafkajs, sharedKraft(), {
  consumer: { sessionTimeout: ENDLESS_MS, rebalanceTimeout: ENDLESS_MS },
});
