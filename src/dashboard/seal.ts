// Keeps an erased key or actor out of URLs, which reach access logs and the browser's history. A URL carries the value
// encrypted, and only a session cookie has the key. Any replica can therefore read it, and none stores anything.
import { Buffer } from "node:buffer";
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { parse } from "hono/utils/cookie";
import { cookieFor } from "./security.ts";

type Fields = Readonly<Record<string, string | undefined>>;

const COOKIE = "owed_seal";
const CIPHER = "aes-256-gcm";
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** Encrypts fields for the browser that sent a request. */
export class Seal {
  readonly #request: Request;
  #key: Buffer | undefined;
  #newCookie: string | undefined;

  constructor(request: Request) {
    this.#request = request;
    const key = Buffer.from(parse(request.headers.get("cookie") ?? "", COOKIE)[COOKIE] ?? "", "base64url");
    if (key.length === KEY_BYTES) this.#key = key;
  }

  /** The `Set-Cookie` value that the response needs, if the browser had no key yet. */
  get newCookie(): string | undefined {
    return this.#newCookie;
  }

  /** Replaces the named fields with one field, `sealed`. */
  hide(fields: Fields, names: readonly string[] = []): Fields {
    const { hidden = [], shown = [] } = Object.groupBy(
      Object.entries(fields).filter(([, value]) => value !== undefined),
      ([name]) => names.includes(name) ? "hidden" : "shown",
    );
    if (hidden.length === 0) return fields;
    if (this.#key === undefined) {
      this.#key = randomBytes(KEY_BYTES);
      this.#newCookie = cookieFor(this.#request, COOKIE, this.#key.toString("base64url"));
    }
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#key, nonce);
    const encrypted = Buffer.concat([cipher.update(JSON.stringify(hidden), "utf8"), cipher.final()]);
    const sealed = Buffer.concat([nonce, cipher.getAuthTag(), encrypted]).toString("base64url");
    return { ...Object.fromEntries(shown), sealed };
  }

  /** Adds the fields that `sealed` holds. Adds none if it is damaged, or was made for another browser or session. */
  reveal(fields: Fields): Fields {
    if (fields.sealed === undefined || this.#key === undefined) return fields;
    try {
      const bytes = Buffer.from(fields.sealed, "base64url");
      const decipher = createDecipheriv(CIPHER, this.#key, bytes.subarray(0, NONCE_BYTES), {
        authTagLength: TAG_BYTES,
      });
      decipher.setAuthTag(bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES));
      const text = Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES + TAG_BYTES)), decipher.final()]);
      const hidden: [string, unknown][] = JSON.parse(text.toString());
      return { ...fields, ...Object.fromEntries(hidden.map(([name, value]) => [name, String(value)])) };
    } catch {
      return fields;
    }
  }
}
