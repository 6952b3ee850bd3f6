import { BODY_CONSUMED, readBody } from "../../util/request_body.ts";
import { rejectUnknownOptions, requireInteger } from "../../util/validation.ts";
import { type Duration, positive } from "../../util/duration.ts";
import { checkSignature, trustedKeys } from "./signature.ts";
import { isAttribute } from "../../messaging/cloud_event.ts";
import type { IncomingMessage } from "../../messaging/subscription.ts";
import { shareErrorClasses } from "../../util/copies.ts";

/** Credential headers are dropped, because a parked message's headers are stored. */
const CREDENTIAL_HEADERS: ReadonlySet<string> = new Set(["authorization", "proxy-authorization", "cookie"]);
const SIGNATURE_FIELDS: readonly string[] = ["id", "timestamp", "signature"];

/** Thrown by `verifyWebhook` for an unauthenticated or malformed request. */
export class WebhookRefused extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "WebhookRefused";
  /** The HTTP status to respond with. */
  readonly status: 400 | 401 | 413;

  /** Created by the library. The message never quotes the request. */
  constructor(status: 400 | 401 | 413, found: string) {
    super(`Cannot accept the webhook: ${found}`);
    this.status = status;
  }
}

/** Options of {@linkcode verifyWebhook}. */
export interface VerifyWebhookOptions {
  /** The maximum difference between the signature's timestamp and now. Default 5 minutes. */
  readonly tolerance?: Duration;
  /** The maximum body size in bytes. Default 1.25 MiB, enough for the default payload limit. */
  readonly maxBytes?: number;
}

/**
 * Verifies a request from `webhookBroker` or another Standard Webhooks sender, and returns its message. Pass the
 * message to `receiveMessage`, which deduplicates it, and respond with 2xx after that resolves.
 *
 * Without the standard headers, it reads Svix's: `svix-id`, `svix-timestamp` and `svix-signature`.
 *
 * Binary-mode CloudEvents are rejected, because their unsigned attributes could be forged.
 *
 * @param secret the shared secret (`whsec_...`) or the sender's ed25519 public key (`whpk_...`), or all valid ones
 * during rotation
 * @throws {WebhookRefused} if the signature is missing, wrong or expired, or the body is too large
 * @throws {TypeError | RangeError} for an invalid secret, key or option, or a private key (`whsk_...`)
 *
 * @example The receiving side
 * ```ts
 * import { verifyWebhook, WebhookRefused } from "@owed/outbox/webhook";
 *
 * const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwMfKQ9r8G"; // from a vault
 * async function handle(request: Request): Promise<Response> {
 *   try {
 *     const message = await verifyWebhook(request, secret);
 *     // Here: await receiveMessage(consumer, message);
 *     console.log(message.id);
 *     return new Response(null, { status: 204 });
 *   } catch (error) {
 *     if (error instanceof WebhookRefused) return new Response(error.message, { status: error.status });
 *     throw error;
 *   }
 * }
 * const response = await handle(new Request("https://shop.example/hooks", { method: "POST", body: "{}" }));
 * console.log(response.status); // 401
 * ```
 */
export async function verifyWebhook(
  request: Request,
  secret: string | readonly string[],
  options: VerifyWebhookOptions = {},
): Promise<IncomingMessage> {
  rejectUnknownOptions(options, ["tolerance", "maxBytes"], "verify a webhook");
  const { tolerance = { minutes: 5 }, maxBytes = 1.25 * 1024 * 1024 } = options;
  const keys = trustedKeys(secret, "verify a webhook");
  const toleranceMs = positive(tolerance, "the tolerance of a webhook");
  requireInteger(maxBytes, 1, Number.MAX_SAFE_INTEGER, "maxBytes of a webhook");

  const { headers } = request;
  // Never mix the two sets, so that a `webhook-id` in the returned headers is always the one that was verified.
  const prefix = SIGNATURE_FIELDS.some((field) => headers.has(`webhook-${field}`)) ? "webhook" : "svix";
  const [id, seconds, signature] = SIGNATURE_FIELDS.map((field) => headers.get(`${prefix}-${field}`));
  if (!id || !seconds || !signature) throw new WebhookRefused(401, "it is not signed");
  if (!/^\d{1,12}$/.test(seconds) || Math.abs(Date.now() - Number(seconds) * 1000) > toleranceMs) {
    throw new WebhookRefused(401, "its timestamp is invalid or outside the tolerance");
  }
  const body = await bodyOf(request, maxBytes);
  const mismatch = await checkSignature(keys, signature, id, seconds, body);
  if (mismatch !== undefined) throw new WebhookRefused(401, mismatch);
  if ([...headers.keys()].some(isAttribute)) {
    throw new WebhookRefused(400, "it is a CloudEvent in binary mode, whose attributes are not signed");
  }
  // Leave topic and key empty, so that they are read from the signed envelope.
  return {
    topic: "",
    id,
    key: null,
    headers: Object.fromEntries([...headers].filter(([name]) => !CREDENTIAL_HEADERS.has(name))),
    body,
  };
}

async function bodyOf(request: Request, maxBytes: number): Promise<Uint8Array> {
  const body = await readBody(request, maxBytes).catch(() => {
    throw new WebhookRefused(400, "its body is incomplete or was already read");
  });
  if (body === "too large") throw new WebhookRefused(413, `its body is larger than ${maxBytes} bytes`);
  if (body === "consumed") throw new WebhookRefused(401, BODY_CONSUMED);
  return body;
}

shareErrorClasses({ WebhookRefused });
