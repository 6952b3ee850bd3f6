import { isIP } from "node:net";
import { ConnectionSettingError } from "../storage/postgres/connection/parameters.ts";
import { securityOf } from "../storage/postgres/connection/security.ts";
import type { MysqlParameters } from "./mysql_parameters.ts";

/** libpq's modes from weakest to strictest, each with the values that mean it in other clients. */
const MODES: readonly (readonly [mode: string, values: RegExp])[] = [
  ["disable", /^(disabled?|false|0)$/i],
  ["prefer", /^(prefer(red)?|allow)$/i],
  ["require", /^required?$/i],
  ["no-verify", /^((no|skip)-verify|accept_invalid_certs)$/i],
  ["verify-ca", /^verify[-_]ca$/i],
  ["verify-full", /^(verify[-_](identity|full)|strict|true|1)$/i],
];
/** The mode's name in MySQL's clients, mysql2, Prisma, Go and JDBC. */
const MODE_NAMES = ["sslmode", "ssl", "sslaccept", "tls", "usessl", "requiressl"];
const PEM_KEYS = ["ca", "cert", "key"];
const TEXT_KEYS = ["passphrase", "ciphers", "minVersion", "maxVersion"];
const FLAG_KEYS = ["rejectUnauthorized", "verifyIdentity"];

/** mysql2's `ssl` option. */
type SslOptions = Readonly<Record<string, unknown>>;

/**
 * Reads the parameters that ask for TLS. If several name a mode, the strictest applies.
 *
 * @throws {ConnectionSettingError} if a setting is invalid or cannot be enforced
 */
export function mysqlSecurity(
  parameters: MysqlParameters,
  host: string,
  isSocket: boolean,
): { ssl: SslOptions | undefined; isOptional: boolean } {
  const inline = inlineOptions(parameters);
  const mode = strictestMode(parameters);
  parameters.set("sslmode", mode);
  const { ssl } = securityOf(parameters, [host]);
  if (typeof ssl !== "object") {
    // With TLS even on loopback, because MySQL's default authentication needs it for a user's first login.
    const isOptional = ssl === "prefer" && !isSocket;
    return { ssl: isOptional ? { rejectUnauthorized: false } : undefined, isOptional };
  }
  const { rejectUnauthorized, checkServerIdentity, ca, cert, key } = ssl;
  const verifyIdentity = checkServerIdentity === undefined && !(mode === "verify-ca" && inline.ca && !ca);
  // For an IP address mysql2 passes no name to TLS, so the certificate would be checked against "localhost".
  if (verifyIdentity && isIP(host)) {
    throw new ConnectionSettingError(
      "Cannot use DATABASE_URL: mysql2 cannot check a certificate against an IP address; use the server's host name, " +
        "or ssl-mode=VERIFY_CA with ssl-ca",
    );
  }
  const files = { ...ca && { ca }, ...cert && { cert, key } };
  return { ssl: { ...inline, ...files, rejectUnauthorized, verifyIdentity }, isOptional: false };
}

function strictestMode(parameters: MysqlParameters): string {
  const requested = MODE_NAMES.flatMap((name) => {
    const value = parameters.take(name)?.trim();
    if (value === undefined) return [];
    const rank = MODES.findIndex(([, values]) => values.test(value));
    if (rank >= 0) return { name, rank };
    throw parameters.error(
      name,
      "unknown value; set ssl-mode to DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY, and name a CA " +
        "file with ssl-ca",
    );
  }).sort((one, other) => one.rank - other.rank);
  const [weakest, strictest] = [requested[0], requested.at(-1)];
  if (weakest?.rank === 0 && strictest!.rank > 0) {
    throw parameters.error(weakest.name, "it turns TLS off, and another parameter asks for TLS; remove one");
  }
  return strictest === undefined ? "prefer" : MODES[strictest.rank]![0];
}

/** Reads mysql2's `ssl={...}`, and replaces it with the mode that it asks for. */
function inlineOptions(parameters: MysqlParameters): SslOptions {
  const text = parameters.get("ssl")?.trim();
  if (!text?.startsWith("{")) return {};
  let options: SslOptions;
  try {
    options = JSON.parse(text);
  } catch {
    throw parameters.error(
      "ssl",
      'expected JSON, such as {"rejectUnauthorized":true}; check the quotes around the URL',
    );
  }
  for (const [key, value] of Object.entries(options)) {
    if (PEM_KEYS.includes(key)) {
      if (String(value).includes("-----BEGIN ")) continue;
      throw parameters.error("ssl", `its ${key} is not PEM text; name a file with ssl-${key}`);
    }
    if (FLAG_KEYS.includes(key) ? typeof value === "boolean" : TEXT_KEYS.includes(key)) continue;
    throw parameters.error(
      "ssl",
      `it takes ${[...PEM_KEYS, ...TEXT_KEYS].join(", ")}, and true or false for ${FLAG_KEYS.join(" and ")}`,
    );
  }
  const { verifyIdentity, rejectUnauthorized = true } = options;
  parameters.set("ssl", verifyIdentity ? "verify-full" : rejectUnauthorized ? "verify-ca" : "no-verify");
  return options;
}
