/**
 * Applies the TLS settings that a driver would silently ignore to clients that the application configures. Where that
 * is impossible, it refuses the client or warns. postgres.js 3 ignores `PGSSLMODE`, certificate files and channel
 * binding; version 4 ignores the certificate variables; `pg` ignores those and channel binding.
 *
 * Only the options of postgres.js have an array as `host`, which is how this file tells the drivers apart.
 */
import { readVariable } from "../../../util/environment.ts";
import { logger } from "../../../util/log.ts";
import { warnOnce } from "../../../util/once.ts";
import { ConnectionParameters, ConnectionSettingError, type Environment } from "./parameters.ts";
import { type Security, securityOf } from "./security.ts";

const log = logger(["storage", "postgres"]);
const FILES = ["sslrootcert", "sslcert", "sslkey"];
const TLS_PARAMETERS = [...FILES, "sslaccept", "ssl_min_protocol_version"];
const SOURCE = "the connection string";
const UNENFORCEABLE = "this driver cannot enforce it; use postgres.js 4, or replace it with sslmode=verify-full";
const NOT_PASSED_ON =
  "this postgres.js client ignores it; give `ssl` an object of TLS options, or use (options) => postgres(url, options)";
const NO_TLS = "this postgres.js 3 client ignores it and has no TLS; put sslmode in its URL, or unset the variable";
const VERIFIED_INSTEAD = "postgres.js 3 cannot enforce channel_binding=require, so the server's certificate is " +
  "verified instead. Use postgres.js 4, or replace the setting with sslmode=verify-full";

/** The parsed options of postgres.js, or the options of a `pg` pool. */
interface DriverOptions {
  readonly host?: string | string[];
  readonly path?: string | false;
  readonly ssl?: boolean | string | object;
  readonly socket?: unknown;
  readonly onparameter?: unknown;
  readonly channel_binding?: string;
  /** URL parameters that postgres.js does not know end up here, and are sent to the server. */
  readonly connection?: Record<string, string>;
  readonly connectionString?: string;
}

/** Factories that apply `securityOf` themselves. */
export const securedFactories: WeakSet<object> = new WeakSet();

/**
 * Wraps a factory so that its postgres.js clients get the protection that was asked for, unless its code says
 * otherwise. Other clients cannot be reconfigured. Each setting that is not applied is logged once.
 *
 * @throws {ConnectionSettingError} if `PGSSLMODE` requires TLS and a shared postgres.js 3 client has none. The
 *   wrapper throws it if the factory drops the options that encrypt the connection or verify the server.
 */
export function secureSource<Source>(source: Source, env: Environment = readVariable): Source {
  const secure = (client: unknown, remake?: Remake): unknown => {
    const parameters = parametersOf(optionsOf(client) ?? {}, env);
    if (parameters === undefined) return client;
    if (remake && Array.isArray(optionsOf(client)!.host)) client = secureClient(client, remake, parameters);
    else {
      requireEncryption(optionsOf(client)!, parameters);
      warnIfUnprotected(optionsOf(client)!, parameters);
    }
    for (const warning of parameters.warnings) {
      warnOnce(secure, "setting not applied", warning, () => log.warn("{warning}", { warning }));
    }
    return client;
  };
  if (optionsOf(source) !== undefined) return secure(source) as Source;
  if (typeof source !== "function" || securedFactories.has(source)) return source;
  return ((requested: object) => secure(source(requested), (more) => source({ ...requested, ...more }))) as Source;
}

/**
 * Calls the factory again. postgres.js fixes `ssl` at construction, but a client that never connected needs no closing.
 */
type Remake = (more: object) => unknown;

function optionsOf(client: unknown): DriverOptions | undefined {
  return (client as { options?: DriverOptions } | null | undefined)?.options;
}

/** Undefined for a client whose settings cannot be inspected. */
function parametersOf(options: DriverOptions, env: Environment): ConnectionParameters | undefined {
  if (Array.isArray(options.host)) {
    const given = new Map(Object.entries(options.connection ?? {}));
    if (options.ssl) given.set("sslmode", String(options.ssl));
    return new ConnectionParameters(given, env, SOURCE);
  }
  if (typeof options.connectionString !== "string") return undefined;
  return new ConnectionParameters(new Map(new URLSearchParams(options.connectionString.split(/[?#]/)[1])), env, SOURCE);
}

/** Returns a factory's postgres.js client, or a replacement for it that has the requested TLS settings. */
function secureClient(client: unknown, remake: Remake, parameters: ConnectionParameters): unknown {
  const options = optionsOf(client)!;
  if (!canBind(options) && parameters.get("require_auth")) parameters.skip("require_auth", UNENFORCEABLE);
  const secured = withMissingTls(client, remake, parameters);
  const { ssl, connection = {} } = optionsOf(secured)!;
  if (needsBinding(options, parameters)) {
    if (!isVerified(ssl)) warnOfIgnored(parameters, parameters.error("channel_binding", UNENFORCEABLE));
    else parameters.warnings.push(VERIFIED_INSTEAD);
  }
  delete connection["channel_binding"];
  return secured;
}

/**
 * Calls the factory again with the TLS options that its client lacks. A factory that sets `ssl` itself is obeyed, with
 * a warning.
 */
function withMissingTls(client: unknown, remake: Remake, parameters: ConnectionParameters): unknown {
  let missing: MissingTls | undefined;
  try {
    missing = missingTls(optionsOf(client)!, parameters);
  } catch (error) {
    if (!overridesSsl(remake)) throw error;
    warnOfIgnored(parameters, error);
  }
  if (missing === undefined) return client;

  const secured = remake(missing.options);
  const { ssl, socket } = optionsOf(secured)!;
  const isApplied = (typeof ssl === "object" || ssl === missing.options.ssl) && socket === missing.options.socket;
  if (isApplied) return withoutTlsParameters(secured);

  const isOverridden = overridesSsl(remake);
  if (fallsShort(ssl, missing.options.ssl) && !isOverridden) throw parameters.error(missing.parameter, NOT_PASSED_ON);
  if (isOverridden && !ssl) {
    warnOfIgnored(parameters, parameters.error(missing.parameter, "the factory disables TLS"));
    return withoutTlsParameters(client);
  }
  for (const name of TLS_PARAMETERS) if (parameters.get(name)) parameters.skip(name, NOT_PASSED_ON);
  return client;
}

/** Whether the factory passes its options on, but replaces `ssl` with a mode or `false`. */
function overridesSsl(remake: Remake): boolean {
  // Only another option can tell this from a factory that drops them all.
  const marker = (): void => {};
  const { ssl, onparameter } = optionsOf(remake({ ssl: {}, onparameter: marker }))!;
  return onparameter === marker && ssl !== undefined && typeof ssl !== "object";
}

/** Removes the TLS parameters that postgres.js would send to the server, which rejects them as unknown settings. */
function withoutTlsParameters(client: unknown): unknown {
  for (const name of [...TLS_PARAMETERS, "sslpassword"]) delete optionsOf(client)!.connection?.[name];
  return client;
}

/** The options that a postgres.js client lacks, and a parameter that asks for them. */
interface MissingTls {
  readonly options: Pick<Security, "ssl" | "socket">;
  readonly parameter: string;
}

function missingTls(options: DriverOptions, parameters: ConnectionParameters): MissingTls | undefined {
  // TLS options and custom sockets in code take precedence.
  if (typeof options.ssl === "object" || options.socket || options.path) return undefined;
  // Version 4 reads PGSSLMODE, so TLS was disabled explicitly.
  if (canBind(options) && options.ssl === false && parameters.get("sslmode")) return undefined;
  const { ssl, socket } = securityOf(parameters, options.host as string[], canBind(options));
  const parameter = [
    ...options.ssl || ssl === "prefer" ? [] : ["sslmode", "requiressl"],
    ...TLS_PARAMETERS,
    ...needsBinding(options, parameters) ? ["channel_binding"] : [],
  ].find((name) => parameters.get(name) !== undefined);
  return (ssl || socket) && parameter ? { options: { ssl, ...socket && { socket } }, parameter } : undefined;
}

/** Only postgres.js 4 has channel binding and `require_auth`. */
function canBind(options: DriverOptions): boolean {
  return options.channel_binding !== undefined;
}

/** Whether channel binding is required, and this driver lacks it. */
function needsBinding(options: DriverOptions, parameters: ConnectionParameters): boolean {
  return !canBind(options) && parameters.get("channel_binding")?.trim().toLowerCase() === "require";
}

function isAlwaysEncrypted(ssl: DriverOptions["ssl"]): boolean {
  return Boolean(ssl) && ssl !== "allow" && ssl !== "prefer";
}

function isVerified(ssl: DriverOptions["ssl"]): boolean {
  if (!ssl) return false;
  if (typeof ssl === "object") return (ssl as { rejectUnauthorized?: boolean }).rejectUnauthorized !== false;
  return !["allow", "prefer", "require"].includes(String(ssl));
}

/** Whether a client lacks the encryption, or the verification of the server, that is required of it. */
function fallsShort(ssl: DriverOptions["ssl"], wanted: Security["ssl"]): boolean {
  if (typeof wanted !== "object") return false;
  return wanted.rejectUnauthorized ? !isVerified(ssl) : !isAlwaysEncrypted(ssl);
}

/**
 * For a client that cannot be reconfigured: throws if it is of postgres.js 3 and has no TLS although `PGSSLMODE`
 * requires it. Version 4 and `pg` read that variable, so there TLS is off by choice.
 */
function requireEncryption(options: DriverOptions, parameters: ConnectionParameters): void {
  if (!Array.isArray(options.host) || canBind(options) || options.ssl || options.socket || options.path) return;
  if (/^(require|verify)/i.test(parameters.get("sslmode")?.trim() ?? "")) throw parameters.error("sslmode", NO_TLS);
}

/** For a client that cannot be reconfigured: adds a warning for the first setting that it ignores. */
function warnIfUnprotected(options: DriverOptions, parameters: ConnectionParameters): void {
  try {
    if (needsBinding(options, parameters)) throw parameters.error("channel_binding", UNENFORCEABLE);
    if (!canBind(options) && parameters.get("require_auth")) throw parameters.error("require_auth", UNENFORCEABLE);
    if (Array.isArray(options.host)) {
      const missing = missingTls(options, parameters);
      if (missing !== undefined) throw parameters.error(missing.parameter, NOT_PASSED_ON);
    } else if (typeof options.ssl !== "object") {
      const ignored = FILES.find((name) => parameters.get(name) && !parameters.isGiven(name));
      if (ignored) throw parameters.error(ignored, `pg ignores it; put ${ignored} in the URL`);
    }
  } catch (error) {
    warnOfIgnored(parameters, error);
  }
}

function warnOfIgnored(parameters: ConnectionParameters, error: unknown): void {
  if (!(error instanceof ConnectionSettingError)) throw error;
  parameters.warnings.push(`the database client has less protection than was asked for. ${error.message}`);
}
