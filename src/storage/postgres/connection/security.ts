/**
 * Translates libpq's TLS and authentication settings, such as `sslmode` and `sslrootcert`, into options for
 * postgres.js. An unusable setting in the connection string is an error. Some unusable environment variables only cause
 * a warning, because they may be meant for another program.
 */
import { createPrivateKey } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import type { ConnectionOptions, SecureVersion } from "node:tls";
import { type OpenSocket, optionalTls } from "./optional_tls.ts";
import type { ConnectionParameters } from "./parameters.ts";

const MODES = ["disable", "allow", "prefer", "require", "no-verify", "verify-ca", "verify-full"] as const;
const TLS_VERSIONS = ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"] as const;
const AUTH_METHODS = ["password", "md5", "gss", "sspi", "scram-sha-256", "none"];

type Mode = typeof MODES[number];

/** The validated settings that decide whether TLS is used, and how strictly. */
interface TlsSettings {
  readonly mode: Mode | undefined;
  /** Prisma's `sslaccept`. */
  readonly accept: "strict" | "accept_invalid_certs" | undefined;
  readonly minVersion: SecureVersion | undefined;
  readonly maxVersion: SecureVersion | undefined;
  readonly usesSystemCas: boolean;
  /** Whether `sslcert` names the server's CA, as in Prisma, instead of the client's certificate. */
  readonly isPrismaCa: boolean;
  readonly sendsCertificate: boolean;
}

/** The protection that was asked for, as options of postgres.js. */
export interface Security {
  /** An object makes TLS mandatory. Undefined if nothing mentions TLS. */
  readonly ssl: false | "prefer" | ConnectionOptions | undefined;
  /** Negotiates TLS in place of the driver, whose `ssl` is then false. */
  readonly socket?: OpenSocket;
  readonly sslnegotiation?: "direct";
  readonly channel_binding?: "disable" | "prefer" | "require";
  readonly require_auth?: string;
}

/**
 * Reads every setting that asks for protection. Follows libpq, but certificates make TLS mandatory. The exception is
 * certificate variables on loopback, which are usually meant for another server.
 *
 * @param canBind Whether the driver has channel binding. If not, a verified certificate authenticates the server
 *   instead.
 * @throws {ConnectionSettingError} if a setting is invalid or cannot be enforced
 */
export function securityOf(parameters: ConnectionParameters, hosts: readonly string[], canBind = true): Security {
  const binding = parameters.oneOf("channel_binding", ["disable", "prefer", "require"]);
  const isDirect = parameters.oneOf("sslnegotiation", ["postgres", "direct"]) === "direct";
  const auth = requiredAuth(parameters);
  const { ssl, isOptional } = tlsOf(
    parameters,
    hosts,
    binding === "require" || isDirect,
    binding === "require" && !canBind,
  );
  rejectUnenforceable(parameters, hosts, ssl);
  if (ssl === false && binding === "require") {
    throw parameters.error("channel_binding", "it needs TLS; use a TCP host and sslmode=require or verify-full");
  }
  return {
    ...isOptional && typeof ssl === "object" ? { ssl: false, socket: optionalTls(ssl) } : { ssl },
    ...isDirect && { sslnegotiation: "direct" },
    ...binding && { channel_binding: binding },
    ...auth && { require_auth: auth },
  };
}

/** Whether connections to these hosts stay on this machine. */
export function isLoopback(hosts: readonly string[]): boolean {
  return hosts.every((host) => /^(localhost|127(\.\d+){3}|::1)$/i.test(host));
}

/** Rejects the checks that libpq would make on this connection, and the drivers cannot. */
function rejectUnenforceable(parameters: ConnectionParameters, hosts: readonly string[], ssl: Security["ssl"]): void {
  for (const name of ["sslcrl", "sslcrldir"]) {
    const path = parameters.get(name);
    if (path === undefined) continue;
    const applies = typeof ssl === "object" && ssl.ca !== undefined && !isMissing(path);
    if (applies || parameters.isGiven(name)) parameters.forbid(name, "remove it to connect without revocation checks");
  }
  if (parameters.get("requirepeer") && (hosts[0]?.startsWith("/") || parameters.isGiven("requirepeer"))) {
    parameters.forbid("requirepeer", "remove it and restrict the socket's directory instead");
  }
  parameters.forbid("sslidentity", "convert the file to PEM and set sslcert and sslkey");
  parameters.oneOf("gssencmode", ["disable", "prefer"]);
}

function requiredAuth(parameters: ConnectionParameters): string | undefined {
  const value = parameters.get("require_auth");
  if (value === undefined) return undefined;
  const allowed = AUTH_METHODS.map((method) => value.startsWith("!") ? `!${method}` : method);
  if (value.split(",").every((method) => allowed.includes(method.trim()))) return value;
  throw parameters.error("require_auth", `expected a list of ${AUTH_METHODS.join(", ")}, with "!" before all or none`);
}

/** `sslmode` or one of its aliases. Any of them in the connection string overrides all variables. */
function modeOf(parameters: ConnectionParameters): Mode | undefined {
  const names = ["sslmode", "ssl", "requiressl"].filter((name) => parameters.get(name) !== undefined);
  const name = names.find((name) => parameters.isGiven(name)) ?? names[0];
  if (name === undefined) return undefined;
  if (name === "requiressl") return parameters.oneOf(name, ["0", "1"]) === "1" ? "require" : "prefer";
  const value = parameters.get(name)!;
  // postgres.js verifies the certificate for any value that it does not know.
  if (/^(true|1|on|yes|enabled?|required|verify|verify_full)$/i.test(value)) return "verify-full";
  if (/^(false|0)$/i.test(value)) return "disable";
  return parameters.oneOf(name, MODES);
}

/**
 * Builds the `ssl` option. With `isOptional`, the connection may go without TLS if the server does not offer it.
 *
 * @param isNeeded whether another setting requires TLS, whatever `sslmode` prefers
 * @param mustVerify whether to verify the server's certificate and name, even if `sslmode` does not ask for that
 */
function tlsOf(
  parameters: ConnectionParameters,
  hosts: readonly string[],
  isNeeded: boolean,
  mustVerify: boolean,
): { ssl: Security["ssl"]; isOptional?: boolean } {
  const settings = tlsSettingsOf(parameters);
  const { mode } = settings;
  // Postgres has no TLS on Unix sockets, and libpq ignores the mode there.
  if (mode === "disable" || hosts[0]?.startsWith("/")) return { ssl: false };
  const ca = settings.isPrismaCa ? readPem(parameters, "sslcert") : rootCertificate(parameters, mode);
  const identity = settings.sendsCertificate ? clientIdentity(parameters) : undefined;
  const ssl = { ...verificationOf(settings, hosts, ca, mustVerify), ...identity, ...versionLimitsOf(settings) };
  if (isNeeded || requiresTls(settings)) return { ssl, isOptional: false };
  if (!ca && !identity) return { ssl: mode && "prefer" };
  if (certificatesRequireTls(parameters, hosts)) return { ssl, isOptional: false };
  if (identity) return { ssl, isOptional: true };
  parameters.skip("sslrootcert", "TLS is optional on loopback; set sslmode=verify-ca to verify the server");
  return { ssl: "prefer" };
}

function tlsSettingsOf(parameters: ConnectionParameters): TlsSettings {
  // All four are read even if TLS is off, so that none is left over as an unknown parameter.
  const [root, , key] = ["sslrootcert", "sslcert", "sslkey", "sslpassword"].map((name) => parameters.get(name));
  const isPrismaCa = !key && !root && parameters.isGiven("sslcert");
  return {
    mode: modeOf(parameters),
    accept: parameters.oneOf("sslaccept", ["strict", "accept_invalid_certs"]),
    minVersion: parameters.oneOf("ssl_min_protocol_version", TLS_VERSIONS),
    maxVersion: parameters.oneOf("ssl_max_protocol_version", TLS_VERSIONS),
    usesSystemCas: root === "system",
    isPrismaCa,
    sendsCertificate: parameters.oneOf("sslcertmode", ["allow", "disable"]) !== "disable" && !isPrismaCa,
  };
}

function requiresTls({ mode, accept, minVersion, usesSystemCas }: TlsSettings): boolean {
  const isLenient = mode === undefined || mode === "allow" || mode === "prefer";
  return !isLenient || accept !== undefined || minVersion !== undefined || usesSystemCas;
}

/** Certificates make TLS mandatory, unless only variables name them and the one host is on loopback. */
function certificatesRequireTls(parameters: ConnectionParameters, hosts: readonly string[]): boolean {
  const isLocal = hosts.length === 1 && isLoopback(hosts);
  return !isLocal || ["sslrootcert", "sslcert", "sslkey"].some((name) => parameters.isGiven(name));
}

/** The options that decide how the server's certificate and name are checked. */
function verificationOf(
  { mode, accept, usesSystemCas }: TlsSettings,
  hosts: readonly string[],
  ca: string | undefined,
  mustVerify: boolean,
): ConnectionOptions {
  // Anyone can get a certificate from a public CA, so verify-ca without a CA file also checks the name.
  const checksName = mustVerify || mode === "verify-full" || accept === "strict" || usesSystemCas ||
    mode === "verify-ca" && !ca;
  const optsOut = mode === "no-verify" || accept === "accept_invalid_certs";
  return {
    rejectUnauthorized: checksName || mode === "verify-ca" || ca !== undefined && !optsOut,
    ...!checksName && { checkServerIdentity: () => undefined },
    // postgres.js 3 passes no name for an IP address, so the certificate would be checked against "localhost".
    ...hosts.length === 1 && { host: hosts[0]! },
    ...ca && { ca },
  };
}

function versionLimitsOf({ minVersion, maxVersion }: TlsSettings): ConnectionOptions {
  // Every runtime already requires 1.2.
  return { ...minVersion === "TLSv1.3" && { minVersion }, ...maxVersion && { maxVersion } };
}

function rootCertificate(parameters: ConnectionParameters, mode: Mode | undefined): string | undefined {
  const path = parameters.get("sslrootcert");
  if (path === undefined || path === "system") return undefined;
  // libpq needs the file only in the verifying modes. If that mode comes from the connection string and only a variable
  // names the missing file, the system's CAs are used instead.
  const isNeeded = mode?.startsWith("verify") && !parameters.isGiven("sslmode") && !parameters.isGiven("ssl");
  if (!isNeeded && isMissing(path)) {
    return parameters.skip("sslrootcert", "its file does not exist; give the path of a PEM file");
  }
  return readPem(parameters, "sslrootcert");
}

/** Unusable variables are skipped: a server that needs the certificate refuses the connection itself. */
function clientIdentity(parameters: ConnectionParameters): { cert: string; key: string } | undefined {
  const [cert, key] = [parameters.get("sslcert"), parameters.get("sslkey")];
  if (!cert) return key ? parameters.skip("sslkey", "set sslcert too") : undefined;
  if (!key) return parameters.skip("sslcert", "set sslkey too");
  try {
    return { cert: readPem(parameters, "sslcert"), key: readKey(parameters, parameters.get("sslpassword")) };
  } catch (error) {
    if (parameters.isGiven("sslcert") || parameters.isGiven("sslkey")) throw error;
    parameters.warnings.push(`Connecting without a client certificate. ${(error as Error).message}`);
    return undefined;
  }
}

/** As in libpq, any failure of `stat` counts, except Deno's refusal to try. */
function isMissing(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    return (error as Error).name !== "NotCapable";
  }
}

function readPem(parameters: ConnectionParameters, name: string): string {
  let text: string;
  try {
    text = readFileSync(parameters.get(name)!, "utf8");
  } catch (error) {
    // The value is left out because it may be a pasted key.
    const reason = (error as { code?: string }).code ?? (error as Error).name;
    throw parameters.error(name, `its file cannot be read (${reason}); give the path of a PEM file`);
  }
  if (!text.includes("-----BEGIN ")) {
    throw parameters.error(name, "its file is not in PEM format; convert it with openssl");
  }
  return text.replace(/^\uFEFF/, "");
}

/** Decrypts the key now, so that a wrong passphrase is reported at startup. */
function readKey(parameters: ConnectionParameters, passphrase = ""): string {
  const key = readPem(parameters, "sslkey");
  try {
    const parsed = createPrivateKey(key.includes("ENCRYPTED") ? { key, passphrase } : key);
    return parsed.export({ type: "pkcs8", format: "pem" }).toString();
  } catch {
    throw parameters.error("sslkey", "its file holds no readable private key; if it is encrypted, check sslpassword");
  }
}
