/** An application's test for Vitest, which Jest runs too after a change of names. */
export const FAKE_TIMERS_TEST: string = `
import { createClient } from "@libsql/client";
import { event, fire, receiver } from "@owed/outbox";
import { drainOutbox, testOutbox } from "@owed/outbox/testing";
import { afterEach, expect, test, vi } from "vitest";

const OrderPlaced = event<{ orderId: number }>("orders.placed");
afterEach(() => void vi.useRealTimers());

test("reminds the customer after an hour", async () => {
  vi.useFakeTimers();
  const send = vi.fn();
  const remind = receiver(OrderPlaced, "remind", (order) => void send(order), { due: { hours: 1 } });
  await using outbox = testOutbox({ client: createClient({ url: ":memory:" }), receivers: [remind] });

  await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 7 })));
  expect(await drainOutbox(outbox)).toEqual({});
  vi.advanceTimersByTime(3_600_000);
  expect(await drainOutbox(outbox)).toEqual({ succeeded: 1 });
  expect(send).toHaveBeenCalledWith({ orderId: 7 });
});`;
