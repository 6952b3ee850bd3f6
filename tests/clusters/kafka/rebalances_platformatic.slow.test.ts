import { COOPERATIVE_STICKY_ASSIGNOR } from "@platformatic/kafka";
import { platformatic } from "./clients.ts";
import { sharedKraft } from "./kraft.ts";
import { ENDLESS_MS, rebalanceTest } from "./rebalances.ts";

// In the new group protocol, the server sets the timings.
const cluster = sharedKraft({
  settings: {
    "group.consumer.heartbeat.interval.ms": 250,
    "group.consumer.min.heartbeat.interval.ms": 250,
    "group.consumer.session.timeout.ms": ENDLESS_MS,
    "group.consumer.max.session.timeout.ms": ENDLESS_MS,
  },
});
const classic = { sessionTimeout: ENDLESS_MS, rebalanceTimeout: ENDLESS_MS };

rebalanceTest("the default protocol", platformatic, cluster, { consumer: classic });
rebalanceTest("cooperative rebalancing", platformatic, cluster, {
  consumer: { ...classic, protocols: [{ name: COOPERATIVE_STICKY_ASSIGNOR, version: 3 }] },
});
rebalanceTest("the new group protocol", platformatic, cluster, {
  consumer: { groupProtocol: "consumer", heartbeatInterval: undefined },
});
