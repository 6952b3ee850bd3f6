import process from "node:process";
import { DatabaseUnreachable } from "../errors.ts";
import { ConnectionSettingError } from "../storage/postgres/connection/parameters.ts";
import { isError } from "../util/realm.ts";
import { UsageError } from "./exit_codes.ts";

/** Advice by the code or message of a driver's error. */
type AdviceTable = readonly (readonly [RegExp, string])[];

const POSTGRES_ADVICE: AdviceTable = [
  [/CERT_ALTNAME_INVALID/, "use a host that the server's certificate names"],
  [
    /SELF_SIGNED_CERT|UNABLE_TO_VERIFY_LEAF|UNABLE_TO_GET_ISSUER|UnknownIssuer/,
    "set sslrootcert to the file of the server's CA",
  ],
  [/SSL_NOT_SUPPORTED/, "enable TLS on the server, or change sslmode"],
  [/CHANNEL_BINDING_REQUIRED/, "enable SCRAM over TLS on the server, or change channel_binding"],
  [/AUTH_METHOD_REFUSED/, "change require_auth, or the server's authentication method"],
  [/requires a valid client certificate/, "set sslcert and sslkey"],
];

// mysql2 replaces the code of a TLS error, so those are matched by their message.
const MYSQL_ADVICE: AdviceTable = [
  [/^HANDSHAKE_SSL_ERROR .*(does not match|not valid for name)/i, "use a host that the server's certificate names"],
  [
    /^HANDSHAKE_SSL_ERROR .*(self.signed|unable to (verify|get)|UnknownIssuer)/i,
    "set ssl-ca to the file of the server's CA",
  ],
  // A server that stops during the handshake is unreachable, which no setting fixes.
  [
    /^HANDSHAKE_SSL_ERROR(?!.*(socket disconnected|ECONNRESET|EPIPE))/,
    "TLS failed; check ssl-mode and the certificates",
  ],
  [/^HANDSHAKE_NO_SSL_SUPPORT/, "enable TLS on the server, or change ssl-mode"],
  [/^ER_SECURE_TRANSPORT_REQUIRED/, "the server requires TLS; set ssl-mode=REQUIRED or stricter"],
  [
    /^PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED/,
    "this login needs TLS or a socket; on a trusted network, add allowPublicKeyRetrieval=true instead",
  ],
  [
    /^ER_ACCESS_DENIED_(NO_PASSWORD_)?ERROR/,
    "check the user and password, and whether the account requires TLS or a client certificate (ssl-cert, ssl-key)",
  ],
  [/^ER_BAD_DB_ERROR/, "correct the database's name, or create it: migrate creates only tables"],
  [/^ER_DBACCESS_DENIED_ERROR/, "check the database's name, and grant the user access to it"],
];

/**
 * Turns an error that a connection setting caused into a usage error that names the setting. Returns others as they
 * are.
 */
export function withConnectionAdvice(error: unknown): unknown {
  const seen = new Set<Error>();
  for (let cause = error; isError(cause) && !seen.has(cause); cause = cause.cause) {
    seen.add(cause);
    if (cause instanceof ConnectionSettingError) return new UsageError(cause.message);
    // An error that wraps the application's code may be about any of its services.
    if (cause !== error && !(error instanceof DatabaseUnreachable)) continue;
    const advice = adviceFor(cause, process.env.DATABASE_URL ?? "");
    if (advice !== undefined) return new UsageError(`Cannot connect with DATABASE_URL: ${advice}`, { cause });
  }
  return error;
}

function adviceFor(error: Error, url: string): string | undefined {
  const text = `${(error as { code?: unknown }).code} ${error.message}`;
  if (error.name === "LibsqlError" && /\b401\b|AUTH_JWT/.test(text)) {
    return "the server needs a valid token; set TURSO_AUTH_TOKEN, or add the parameter authToken to the URL";
  }
  if (/^\W*mysql2?:/i.test(url)) return MYSQL_ADVICE.find(([pattern]) => pattern.test(text))?.[1];
  if (!/^\W*(postgres|\w+\s*=)/i.test(url)) return undefined;
  const [, name] =
    /(?:unrecognized configuration|unsupported startup|invalid value for) parameter:? "?([\w.-]+)/.exec(text) ?? [];
  if (name !== undefined && url.includes(name)) return `the server rejects the parameter ${name}; correct or remove it`;
  return POSTGRES_ADVICE.find(([pattern]) => pattern.test(text))?.[1];
}
