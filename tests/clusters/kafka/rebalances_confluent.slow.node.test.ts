import { confluent } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { ENDLESS_MS, rebalanceTest } from "./rebalances.ts";

rebalanceTest(confluent.name, confluent, sharedKraft(), {
  consumer: { "session.timeout.ms": ENDLESS_MS, "max.poll.interval.ms": ENDLESS_MS },
});
