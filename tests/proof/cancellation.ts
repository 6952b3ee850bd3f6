/**
 * Cancels deliveries at random while three relays work on them, and checks that no attempt starts after the commit. It
 * runs in virtual time, where the order of a start and a commit is exact.
 */
import assert from "node:assert/strict";
import { cancelDeliveries, type DeliveryContext, event, type Outbox, receiver, requeueDead } from "../../mod.ts";
import { type Given, upTo } from "../suite/outbox/given.ts";
import { takeTime, waitFor } from "../support/wait_for.ts";
import { Random } from "./random.ts";

const Reminded = event<{ user: number }>("proof.reminded", { key: ({ user }) => `user-${user}` });

const USERS = 12;
const EVENTS_PER_USER = 4;

/** Runs one scenario. Returns how many deliveries were claimed when their cancellation began. */
export async function cancelAtRandom(given: Given, seed: number): Promise<number> {
  const random = new Random(seed);
  const cancelledUsers = new Set<number>();
  const lateStarts: string[] = [];
  const succeededIds = new Set<string>();

  const onStart = (
    user: number,
    { receiverKey, deliveryId }: Pick<DeliveryContext, "receiverKey" | "deliveryId">,
  ): void => {
    if (cancelledUsers.has(user)) lateStarts.push(`${receiverKey} ${deliveryId}`);
  };
  const work = async (): Promise<void> => {
    await takeTime(random.pick([0, 1, 5, 40, 200, 400]));
    if (random.below(2) === 0) throw new Error("503");
  };
  const handler = async ({ user }: { user: number }, ctx: DeliveryContext): Promise<void> => {
    onStart(user, ctx);
    await work();
    if (ctx.receiverKey === "transactional") await given.note((await ctx.transaction()).client, ctx.deliveryId);
    succeededIds.add(ctx.deliveryId);
  };
  const receivers = [
    receiver(Reminded, "plain", handler, { maxAttempts: 2 }),
    receiver(Reminded, "ordered", handler, { ordered: true }),
    receiver(Reminded, "transactional", handler),
    receiver(Reminded, "batched", async (payloads, { deliveries }) => {
      payloads.forEach(({ user }, index) => onStart(user, deliveries[index]!));
      await work();
      for (const { deliveryId } of deliveries) succeededIds.add(deliveryId);
    }, { batch: { max: 8, linger: { milliseconds: 600 } } }),
  ];
  const settings = { poll: { milliseconds: 50 }, backoff: { base: { milliseconds: 20 }, cap: { milliseconds: 200 } } };
  const open = (): Outbox => given.outbox(receivers, { settings });

  const outbox = open();
  await using stack = new AsyncDisposableStack();
  for (const _ of upTo(3)) stack.use(await given.relay(open(), { concurrency: 3 }));
  let claimedCount = 0;
  for (const user of upTo(USERS)) {
    const eventIds = await given.fire(outbox, ...upTo(EVENTS_PER_USER).map(() => Reminded({ user })));
    await takeTime(random.below(500));
    const rows = await given.rows();
    claimedCount += rows.filter(({ eventId, status }) => status === "claimed" && eventIds.includes(eventId)).length;
    await outbox.transaction(async (tx) => {
      await cancelDeliveries(tx, { key: `user-${user}`, reason: "activated" });
      await takeTime(random.pick([0, 0, 300]));
    });
    cancelledUsers.add(user);
    await requeueDead(outbox, { receivers: ["plain"] });
  }
  await waitFor(async () => (await given.rows()).every(({ completedAt }) => completedAt !== null), {
    what: "every delivery to end",
  });

  assert.deepEqual(lateStarts, [], `With seed ${seed}, attempts started after their cancellation`);
  const rows = await given.rows();
  for (const { id, status } of rows) {
    assert.equal(status, succeededIds.has(id) ? "succeeded" : "cancelled", `Delivery ${id} with seed ${seed}`);
  }
  const worked = rows.filter(({ receiverKey, status }) => receiverKey === "transactional" && status === "succeeded");
  assert.deepEqual((await given.notes()).sort(), worked.map(({ id }) => id).sort());
  return claimedCount;
}
