import type { Outbox } from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
import { extendOffer } from "../../offers.ts";
import { check, step } from "../../../checks.ts";
import { after, DAY, deliveries, type DemoContext, equal, HOUR } from "../context.ts";

/** Shows scheduled deliveries on a simulated clock. Expects the event IDs of 20 offers. */
export async function offers(demo: DemoContext, offerEventIds: string[]): Promise<void> {
  const { outbox, database: { sql } } = demo;
  const expired = async () => (await sql`select offer_id from offers where state = 'expired'`).length;
  const expiryOf = async (id: string) => (await deliveries(demo, id)).expiry!;
  const first = () => expiryOf(offerEventIds[0]!);
  const last = await expiryOf(offerEventIds.at(-1)!);
  const drain = (outbox: Outbox, ms: number) => drainOutbox(outbox, { now: after(last.dueAt!, ms) });

  step("An offer expires after 48 hours, unless it was extended", "offers.ts");
  const rows = await Promise.all(offerEventIds.map(expiryOf));
  const isWaiting = rows.every(({ dueAt, claimedAt }) => dueAt !== null && claimedAt === null);
  check("the deliveries were stored with the offers, and no relay has claimed them", isWaiting, rows[0]);
  const early = await drain(outbox, -HOUR);
  check("after 47 hours nothing happens", equal(early, {}) && await expired() === 0, early);

  const until = after((await first()).dueAt!, DAY);
  await outbox.transaction((tx) => extendOffer(tx, "offer-1", until));
  const due = await drain(outbox, 0);
  check("after 48 hours 19 of the 20 have expired", await expired() === 19, due);
  const { status, attempts, dueAt, lastError } = await first();
  check(
    "offer 1 was extended by a day, so its delivery is pending again",
    status === "pending" && attempts === 0,
    status,
  );
  check("it is due exactly at the new expiry time", dueAt?.getTime() === until.getTime(), dueAt);
  check("rescheduling records no error", lastError === null, lastError);

  const late = await drain(outbox, DAY + HOUR);
  check("a day later it has expired too", equal(late, { succeeded: 1 }) && await expired() === 20, late);
}
