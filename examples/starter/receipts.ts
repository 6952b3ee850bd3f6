import process from "node:process";
import { PermanentFailure, receiver } from "@owed/outbox";
import { OrderPlaced } from "./events.ts";

export const sendReceipt = receiver(OrderPlaced, "email.receipt", async ({ id, email }, ctx) => {
  const url = process.env.MAIL_URL;
  // Returning would record the receipt as sent.
  if (!url) throw new Error("Set MAIL_URL to the address of the mail service");

  // A call to another service can happen more than once, so every attempt sends the same key.
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", "idempotency-key": `${ctx.eventId}/${ctx.receiverKey}` },
    body: JSON.stringify({ to: email, subject: `Your receipt for order ${id}` }),
    signal: ctx.signal,
  });
  await response.body?.cancel();
  if (response.ok) return;

  // An ordinary error is retried for hours. A PermanentFailure makes the delivery dead until someone requeues it.
  const message = `The mail service answered ${response.status}`;
  const isTemporary = response.status >= 500 || response.status === 408 || response.status === 429;
  throw isTemporary ? new Error(message) : new PermanentFailure(message);
});
