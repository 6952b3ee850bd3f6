import { existsSync } from "node:fs";
import process from "node:process";
import { createOutbox, type DeliveryContext, event, type Outbox, receiver } from "../../mod.ts";
import { waitFor } from "../support/wait_for.ts";
import type { Backend } from "../../src/storage/contract/backend.ts";

export const Reminded = event<{ n: number }>("proof.reminded", { key: ({ n }) => `key-${n % 10}` });

/** How many attempts each relay runs at once. */
export const CONCURRENCY = 4;

/**
 * Receivers that print each attempt. Those of events from 0 up then wait for the file `PROOF_GATE`, and fail if the
 * number is odd. Quick ones come first, so that the relay learns to claim ahead.
 */
export function outbox(storage: Backend): Outbox {
  const attempt = async ({ n }: { n: number }, ctx: DeliveryContext): Promise<void> => {
    if (n < 0) return;
    // On a single writer, an open transaction would keep the cancellation waiting.
    if (n % 4 < 2 && !storage.capabilities.singleWriter) await ctx.transaction();
    console.log(`started ${ctx.deliveryId} ${n}`);
    await waitFor(() => existsSync(process.env.PROOF_GATE!), { what: "the gate to open" });
    if (n % 2 === 1) throw new Error("503");
  };
  return createOutbox({
    storage,
    receivers: [receiver(Reminded, "mail", attempt), receiver(Reminded, "sms", attempt, { ordered: true })],
    settings: { poll: { milliseconds: 20 }, backoff: { base: { milliseconds: 1 } }, timeout: { minutes: 10 } },
  });
}
