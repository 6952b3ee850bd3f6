/** The shop's demo configuration: short delays, and fake external services that can fail. */
import type { Outbox, Receiver, Settings, Storage } from "@owed/outbox";
import type { Mailer } from "../mailer.ts";
import { outbox } from "../outbox.ts";
import type { Http } from "../partners.ts";

/** State of the fake mail service in this process. */
export const mail = {
  calls: 0,
  sent: [] as { to: string; text: string }[],
  /** While set, every send fails with this error. */
  failure: undefined as Error | undefined,
};

const mailer: Mailer = {
  send: (message) => {
    mail.calls++;
    if (mail.failure) return Promise.reject(mail.failure);
    mail.sent.push(message);
    return Promise.resolve();
  },
};

/** A partner that responds with 503 in every process. */
export const DOWN = "https://down.example/orders";

/** Partner responses in this process. Unlisted partners respond with 200. */
export const responses = new Map([[DOWN, { status: 503, headers: {} }]]);

/** Requests sent by this process, with their idempotency keys. */
export const requests: { url: string; key: string | null }[] = [];

const http: Http = (url, { headers }) => {
  requests.push({ url, key: new Headers(headers).get("idempotency-key") });
  return Promise.resolve(new Response(null, responses.get(url)));
};

// Much shorter than the defaults, so the demo finishes quickly.
const settings: Settings = {
  lease: { seconds: 1, milliseconds: 500 },
  poll: { milliseconds: 100 },
  backoff: { base: { milliseconds: 100 }, cap: { milliseconds: 400 } },
  maxAttempts: 3,
};

export function demoShop(storage: Storage, extraReceivers: Receiver[] = []): Outbox {
  return outbox(storage, { mailer, http, settings, extraReceivers });
}
