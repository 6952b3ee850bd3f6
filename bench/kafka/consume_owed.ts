import { kafkaSubscription } from "../../src/brokers/kafka/mod.ts";
import { consumeSubscription } from "../contestants/consume_subscription.ts";
import { type Group, memberOf } from "./group.ts";
import { checkKeyOrder } from "./keys.ts";

/** Consumes the group's topic with owed, and returns the seconds from the first handler call until it has left. */
export async function consumeOwed(group: Group): Promise<number> {
  const subscription = kafkaSubscription(() => memberOf(group), { prefix: group.topic.prefix });
  const { seconds, ids } = await consumeSubscription(group.databaseUrl, group.n, "bench", subscription);
  checkKeyOrder(ids, group.n);
  return seconds;
}
