import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import { parse, serialize } from "hono/utils/cookie";
import { hasBearerToken, isSameSecret } from "../http/token.ts";
import { definedOptions } from "../util/defined_options.ts";
import type { DashboardUser } from "./options.ts";

const SESSION_SECONDS = 12 * 3600;

/** Sent with every response. */
export const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  "content-security-policy": "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; " +
    "connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  // "no-referrer" would make browsers send `Origin: null` with our own forms.
  "referrer-policy": "same-origin",
};

/**
 * The CSRF check. Browsers compute `Sec-Fetch-Site` from the public URL, so proxies do not affect it, but omit it over
 * plain HTTP. The fallback can trust `X-Forwarded-Host` because a cross-site form cannot set headers.
 */
export function isSameOrigin({ headers, url }: Request, origins: readonly string[] = []): boolean {
  const site = headers.get("sec-fetch-site");
  if (site !== null) return site === "same-origin";
  const origin = headers.get("origin");
  if (origin === null) return /^Bearer /i.test(headers.get("authorization") ?? "");
  if (origins.some((allowed) => new URL(allowed).origin === origin)) return true;
  const host = headers.get("x-forwarded-host")?.split(",")[0]?.trim() ?? new URL(url).host;
  return URL.canParse(origin) && new URL(origin).host === host;
}

/** Returns a `Set-Cookie` value. Without `maxAge`, in seconds, the cookie lasts until the browser is closed. */
export function cookieFor({ headers, url }: Request, name: string, value: string, maxAge?: number): string {
  const secure = (headers.get("origin") ?? url).startsWith("https:");
  return serialize(name, value, { path: "/", ...definedOptions({ maxAge }), secure, httpOnly: true, sameSite: "Lax" });
}

/** Stateless sessions signed with the token: all replicas accept them, and changing the token ends them. */
export class TokenSessions {
  readonly #token: string;
  readonly #cookieName: string;

  constructor(token: string) {
    this.#token = token;
    // Cookies ignore ports, so dashboards on one host need different names.
    this.#cookieName = `owed_${this.#sign("cookie name").slice(0, 8)}`;
  }

  /** The user of a request with a valid session or bearer token. */
  userOf({ headers }: Request): DashboardUser | undefined {
    if (hasBearerToken(headers.get("authorization") ?? undefined, this.#token)) return { actor: "token" };
    const cookie = parse(headers.get("cookie") ?? "", this.#cookieName)[this.#cookieName] ?? "";
    const [name = "", expires, signature = ""] = cookie.split(".");
    if (!isSameSecret(signature, this.#sign(`${name}.${expires}`)) || Number(expires) <= Date.now()) return undefined;
    return { actor: Buffer.from(name, "base64url").toString() };
  }

  /** Returns the `Set-Cookie` value that starts a session, or undefined for a wrong token. */
  signIn(request: Request, token: string, name: string): string | undefined {
    if (!isSameSecret(token.trim(), this.#token)) return undefined;
    const actor = name.replaceAll(/\p{Cc}/gu, " ").trim().slice(0, 100) || "token";
    const session = `${Buffer.from(actor).toString("base64url")}.${Date.now() + SESSION_SECONDS * 1000}`;
    return cookieFor(request, this.#cookieName, `${session}.${this.#sign(session)}`, SESSION_SECONDS);
  }

  /** Returns the `Set-Cookie` value that removes the session. */
  signOut(request: Request): string {
    return cookieFor(request, this.#cookieName, "", 0);
  }

  #sign(text: string): string {
    return createHmac("sha256", this.#token).update(text).digest("hex");
  }
}
