/**
 * The signatures of Standard Webhooks: `v1` is HMAC-SHA256, and `v1a` is ed25519. owed sends only `v1`. The package
 * `standardwebhooks` has no `v1a` and a fixed tolerance, and hashes in JavaScript, which is many times slower.
 * @module
 */
import { Buffer } from "node:buffer";
import { createHmac, timingSafeEqual } from "node:crypto";

/** HMAC keys decoded from Standard Webhooks secrets. */
export type WebhookKeys = readonly Uint8Array[];

/** The keys whose signatures a recipient accepts. */
export interface TrustedKeys {
  readonly secrets: WebhookKeys;
  /** Raw ed25519 keys. */
  readonly publicKeys: readonly Uint8Array<ArrayBuffer>[];
}

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
const SECRET_FORMAT = '"whsec_" and the base64 of 24 to 64 random bytes';
const PUBLIC_KEY_FORMAT = '"whpk_" and the base64 of the 32 bytes of an ed25519 key';
/** More than a rotation needs. Each one costs a hash of the body, before the sender is known. */
const MAX_ED25519_SIGNATURES = 16;

/** Validates and decodes the secrets to sign with. Errors name the `action` and never contain a secret. */
export function webhookKeys(secret: string | readonly string[], action: string): WebhookKeys {
  return listOf(secret, action).map((text) => {
    if (!/^wh[ps]k_/.test(text)) return decodeSecret(text, action);
    throw new TypeError(`Cannot ${action}: owed does not sign with ed25519 keys; pass a secret of ${SECRET_FORMAT}`);
  });
}

/** Validates and decodes the secrets and public keys to verify with. Errors name the `action` and never contain a key. */
export function trustedKeys(secret: string | readonly string[], action: string): TrustedKeys {
  const texts = listOf(secret, action);
  if (texts.some((text) => text.startsWith("whsk_"))) {
    throw new TypeError(`Cannot ${action}: "whsk_" marks the sender's private key; pass its public key, "whpk_..."`);
  }
  const isPublic = (text: string): boolean => text.startsWith("whpk_");
  return {
    secrets: texts.filter((text) => !isPublic(text)).map((text) => decodeSecret(text, action)),
    publicKeys: texts.filter(isPublic).map((text) => decodePublicKey(text, action)),
  };
}

/** Builds the `webhook-signature` header, with one signature per key to allow rotation without downtime. */
export function signWebhook(keys: WebhookKeys, id: string, seconds: string, body: Uint8Array): string {
  return keys.map((key) => `v1,${hmacOf(key, id, seconds, body).toString("base64")}`).join(" ");
}

/** Resolves with undefined if one signature of the header was made with one of the keys, or else with the reason. */
export async function checkSignature(
  { secrets, publicKeys }: TrustedKeys,
  header: string,
  id: string,
  seconds: string,
  body: Uint8Array,
): Promise<string | undefined> {
  const hmacs = signaturesIn(header, /^v1,([A-Za-z0-9+/]{43}=)$/);
  const ed25519s = signaturesIn(header, /^v1a,([A-Za-z0-9+/]{86}==)$/).slice(0, MAX_ED25519_SIGNATURES);
  for (const secret of secrets) {
    const expected = hmacOf(secret, id, seconds, body);
    // Compare in constant time to prevent timing attacks.
    if (hmacs.some((signature) => timingSafeEqual(expected, signature))) return undefined;
  }
  for (const publicKey of publicKeys) {
    const key = await crypto.subtle.importKey("raw", publicKey, "Ed25519", false, ["verify"]);
    const content = Buffer.concat([Buffer.from(`${id}.${seconds}.`), body]);
    for (const signature of ed25519s) {
      if (await crypto.subtle.verify("Ed25519", key, signature, content)) return undefined;
    }
  }
  if (publicKeys.length === 0 && hmacs.length === 0 && ed25519s.length > 0) {
    return 'its signature is ed25519, which needs the sender\'s public key, "whpk_..."';
  }
  if (secrets.length === 0 && ed25519s.length === 0 && hmacs.length > 0) {
    return 'its signature is an HMAC, which needs the sender\'s secret, "whsec_..."';
  }
  return "its signature is wrong";
}

function listOf(secret: string | readonly string[], action: string): string[] {
  const secrets = typeof secret === "string" ? [secret] : secret;
  if (Array.isArray(secrets) && secrets.length > 0) return secrets.map(String);
  throw new TypeError(
    `Cannot ${action}: a secret is missing; pass one, or both the new and old secrets during rotation`,
  );
}

function decodeSecret(text: string, action: string): Uint8Array {
  const key = decode(text, "whsec_");
  if (key.length >= 24 && key.length <= 64) return key;
  throw new TypeError(`Cannot ${action}: a secret must be ${SECRET_FORMAT}, as Standard Webhooks requires`);
}

function decodePublicKey(text: string, action: string): Uint8Array<ArrayBuffer> {
  const key = decode(text, "whpk_");
  // Anyone can sign for a key of zeros, which is a likely placeholder.
  if (key.length === 32 && key.some((byte) => byte !== 0)) return key;
  throw new TypeError(`Cannot ${action}: a public key must be ${PUBLIC_KEY_FORMAT}`);
}

/** Returns no bytes for malformed text. */
function decode(text: string, prefix: string): Uint8Array<ArrayBuffer> {
  const base64 = text.slice(prefix.length);
  return Buffer.from(text.startsWith(prefix) && BASE64.test(base64) ? base64 : "", "base64");
}

function signaturesIn(header: string, format: RegExp): Uint8Array<ArrayBuffer>[] {
  return header.split(" ").flatMap((part) => format.exec(part)?.[1] ?? []).map((text) => Buffer.from(text, "base64"));
}

function hmacOf(key: Uint8Array, id: string, seconds: string, body: Uint8Array): Buffer {
  return createHmac("sha256", key).update(`${id}.${seconds}.`).update(body).digest();
}
