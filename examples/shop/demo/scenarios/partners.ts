import { deliverPending, replayEvents } from "@owed/outbox";
import { placeOrder } from "../../orders.ts";
import { subscribe, unsubscribe } from "../../partners.ts";
import { check, step } from "../../../checks.ts";
import { warnings } from "../logs.ts";
import { requests, responses } from "../shop.ts";
import {
  after,
  DAY,
  type DemoContext,
  equal,
  HOUR,
  MINUTE,
  msBetween,
  order,
  partnerDeliveries,
  SECOND,
} from "../context.ts";

const HEALTHY = "https://healthy.example/orders";
const BUSY = "https://busy.example/orders";
const CLOSED = "https://closed-for-two-days.example/orders";
const RETIRED = "https://retired.example/orders";
const LATE = "https://late.example/orders";

/** Shows fan-out, retries driven by HTTP responses, and replay. */
export async function partners(demo: DemoContext): Promise<void> {
  const { outbox } = demo;
  responses.set(BUSY, { status: 429, headers: { "retry-after": "120" } });
  responses.set(CLOSED, { status: 429, headers: { "retry-after": String((2 * DAY) / SECOND) } });
  responses.set(RETIRED, { status: 410, headers: {} });
  await outbox.transaction(async (tx) => {
    for (const url of [HEALTHY, BUSY, CLOSED, RETIRED]) await subscribe(tx, url);
  });
  const id = String(await outbox.transaction((tx) => placeOrder(tx, order("order-6"))));
  const deliveries = () => partnerDeliveries(demo, id);

  step("An order fans out to one delivery per partner", "partners.ts");
  const owed = await deliveries();
  check("order 6 has a delivery for each of the 4 subscribed partners", owed.size === 4, [...owed.keys()]);
  const now = after(owed.get(HEALTHY)!.availableAt);
  await deliverPending(outbox, { now });
  {
    const rows = await deliveries();
    const healthy = rows.get(HEALTHY);
    const retired = rows.get(RETIRED);
    const isDelivered = healthy?.status === "succeeded" && healthy.attempts === 1;
    check("one responds with 200: its delivery succeeds independently of the others", isDelivered, healthy);
    const isDead = retired?.status === "dead" && retired.attempts === 1 && retired.maxAttempts === 3;
    check("one responds with 410: its delivery is dead after 1 of 3 attempts", isDead, retired);
    const busyFor = msBetween(now, rows.get(BUSY)?.availableAt);
    check("one responds with 429 and Retry-After: its retry is due in exactly 120 s", busyFor === 2 * MINUTE, busyFor);
    const closedFor = msBetween(now, rows.get(CLOSED)?.availableAt);
    check("one asks for two days: the delay is capped at one day", closedFor === DAY, closedFor);
    const warning = warnings.find((fields) =>
      [172_800, 86_400].every((seconds) => Object.values(fields).includes(seconds))
    );
    check("a warning reports the requested and the capped delay", warning !== undefined, warnings);
  }

  step("Deliveries resume when the partners recover", "partners.ts");
  {
    responses.delete(BUSY);
    responses.delete(CLOSED);
    requests.length = 0;
    await deliverPending(outbox, { now: new Date(now.getTime() + 2 * MINUTE - 1) });
    check("the busy partner is not called even a millisecond early", requests.length === 0, requests);
    await deliverPending(outbox, { now: new Date(now.getTime() + 2 * MINUTE) });
    const busy = (await deliveries()).get(BUSY);
    check("after 120 s its delivery succeeds on the second attempt", succeededOnAttempt(busy, 2), busy);
    await deliverPending(outbox, { now: new Date(now.getTime() + DAY + HOUR) });
    const closed = (await deliveries()).get(CLOSED);
    check("a day later the other delivery succeeds too", succeededOnAttempt(closed, 2), closed);
  }

  step("A replay reaches new partners and skips unsubscribed ones", "partners.ts");
  {
    await outbox.transaction(async (tx) => {
      for (const url of [BUSY, CLOSED, RETIRED]) await unsubscribe(tx, url);
      await subscribe(tx, LATE);
    });
    const before = await deliveries();
    const replayed = await replayEvents(outbox, [id], { receivers: ["partners.notify"] });
    check("replaying order 6 reopens 1 delivery and adds 1", equal(replayed, { reopened: 1, added: 1 }), replayed);
    requests.length = 0;
    await deliverPending(outbox);
    const now = await deliveries();
    check("the new partner receives the order", succeededOnAttempt(now.get(LATE), 1), now.get(LATE));
    const again = requests.find(({ url }) => url === HEALTHY);
    const isSame = again?.key === `${id}/partners.notify/${HEALTHY}`;
    check("the remaining partner is called again with the same idempotency key", isSame, requests);
    const left = [BUSY, CLOSED, RETIRED].every((url) => equal(now.get(url), before.get(url)));
    check("the deliveries of the 3 unsubscribed partners are unchanged", left && now.size === 5);
  }
}

function succeededOnAttempt(delivery: { status: string; attempts: number } | undefined, attempts: number): boolean {
  return delivery?.status === "succeeded" && delivery.attempts === attempts;
}
