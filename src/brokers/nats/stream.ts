import { describeDuration } from "../../util/duration.ts";
import { requireInteger, requireName } from "../../util/validation.ts";
import { logger } from "../../util/log.ts";
import { causesOf, type ClientError } from "../shared/causes.ts";
import { checkPrivateMembers } from "./private_members.ts";

const log = logger(["publishing"]);

/** The required part of the client's stream manager. */
export interface NatsStreams {
  /** Returns a stream's configuration and state. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  info(stream: string): Promise<any>;
  /** Declares a stream. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  add(config: any): Promise<any>;
}

/** The validated settings of the stream that stores events. */
export interface StreamSettings {
  readonly stream: string;
  /** The subject tokens before the topic, without a trailing dot. */
  readonly subjectPrefix: string;
  /** The deduplication window, if configured. */
  readonly duplicateWindowMs: number | undefined;
  readonly replicas: number;
}

interface StreamConfig {
  readonly subjects?: readonly string[];
  readonly retention?: string;
  readonly storage?: string;
  readonly num_replicas?: number;
  readonly no_ack?: boolean;
  readonly duplicate_window?: number;
}

const DEFAULT_WINDOW_MS = 120_000;

const DEFAULT_STREAM = "facts";

/** Rejects an invalid client early. Otherwise every send would report it as an outage. */
export function requireClient(client: unknown, action: string): void {
  if (typeof client === "function") return;
  if (typeof (client as { jetstreamManager?: unknown } | null | undefined)?.jetstreamManager === "function") {
    return checkPrivateMembers(client as object);
  }
  throw new TypeError(
    `Cannot ${action}: the first argument must be a JetStream client, or a function that makes one; ` +
      `use jetstream(connection)`,
  );
}

/** Checks the result of the caller's function, which is often the connection by mistake. */
export function requireOpenedClient(client: { readonly jetstreamManager?: unknown } | undefined): void {
  if (typeof client?.jetstreamManager === "function") return checkPrivateMembers(client);
  throw new TypeError("the function did not return a JetStream client; return jetstream(connection)");
}

/** Applies defaults, and rejects names that are invalid in NATS or contain wildcards. */
export function resolveStreamSettings(
  action: string,
  { stream = DEFAULT_STREAM, subjectPrefix = stream, replicas = 1 }: Partial<StreamSettings>,
  duplicateWindowMs?: number,
): StreamSettings {
  requireName(stream, action, "the stream");
  requireName(subjectPrefix, action, "subjectPrefix");
  requireInteger(replicas, 1, 5, "replicas of a NATS stream");
  if (!/^[\w-]+$/.test(stream)) {
    throw new TypeError(
      `Cannot ${action}: the stream name may contain only letters, digits, "_" and "-", got "${stream}"`,
    );
  }
  if (!/^[\w-]+(\.[\w-]+)*$/.test(subjectPrefix)) {
    throw new TypeError(
      `Cannot ${action}: subjectPrefix may contain only tokens of letters, digits, "_" and "-" between dots, got ` +
        `"${subjectPrefix}"`,
    );
  }
  return { stream, subjectPrefix, duplicateWindowMs, replicas };
}

/**
 * Maps a topic to a unique subject. Invalid characters and wildcards are percent-encoded from UTF-8, and an empty token
 * becomes "%".
 *
 * @throws {TypeError} for an invalid topic; a subject over 4 KiB would make the server close the connection
 */
export function subjectOf({ subjectPrefix }: StreamSettings, topic: string): string {
  requireName(topic, "publish to NATS", "the topic");
  return [subjectPrefix, ...topic.split(".").map((token) => token === "" ? "%" : encodeToken(token))].join(".");
}

/** Percent-encodes wildcards, "%" and everything outside visible ASCII. */
export function encodeToken(text: string): string {
  // encodeURIComponent leaves the asterisk as it is.
  return text.toWellFormed().replace(/[^!-~]|[%*>]/gu, (char) => char === "*" ? "%2A" : encodeURIComponent(char));
}

/**
 * Creates the stream if missing, with file storage and only the server's limits. An existing stream is not modified,
 * because its limits and replicas are the operator's choice.
 *
 * @throws {Error} if the stream's configuration would lose events, or the client cannot read it
 */
export async function declareStream(streams: NatsStreams, settings: StreamSettings): Promise<void> {
  const { stream, subjectPrefix, duplicateWindowMs, replicas } = settings;
  const { config } = await findOrCreate<{ config: StreamConfig }>(
    () => streams.info(stream),
    () =>
      streams.add({
        name: stream,
        subjects: [`${subjectPrefix}.>`],
        retention: "limits",
        storage: "file",
        num_replicas: replicas,
        duplicate_window: (duplicateWindowMs ?? DEFAULT_WINDOW_MS) * 1e6,
      }),
  );
  const reason = configProblem(config, subjectPrefix);
  if (reason !== undefined) throw new Error(`the stream "${stream}" is not fit for facts: ${reason}`);
  if (config.storage === "memory") {
    log.warn("the stream {stream} is in memory, so a restart can lose messages; recreate it with file storage", {
      stream,
    });
  }
  const { num_replicas: actual = 1 } = config;
  if (actual < replicas) {
    log.warn("the stream {stream} has {replicas} of the requested {asked} replicas; change it with nats stream edit", {
      stream,
      replicas: actual,
      asked: replicas,
    });
  }
  const windowMs = (config.duplicate_window ?? 0) / 1e6;
  if (duplicateWindowMs !== undefined && windowMs < duplicateWindowMs) {
    log.warn("the stream {stream} has a duplicate window of {duration}, less than the requested {askedDuration}", {
      stream,
      window: windowMs,
      asked: duplicateWindowMs,
      duration: describeDuration(windowMs),
      askedDuration: describeDuration(duplicateWindowMs),
    });
  }
}

function configProblem(
  { retention = "limits", no_ack, subjects = [] }: StreamConfig,
  prefix: string,
): string | undefined {
  // Other policies drop a message once it is consumed, or if no consumer exists yet.
  if (retention !== "limits") return `its retention is "${retention}", and must be "limits"`;
  if (no_ack) return `it confirms nothing, since it has "no_ack"`;
  if (subjects.some((pattern) => coversPrefix(pattern, prefix))) return undefined;
  const listed = subjects.length === 0 ? "none" : subjects.map((subject) => `"${subject}"`).join(", ");
  return `of its subjects, ${listed}, one must hold "${prefix}.>"`;
}

/** Whether the pattern matches every subject under the prefix. */
function coversPrefix(pattern: string, prefix: string): boolean {
  const below = [...prefix.split("."), ">"];
  for (const [index, token] of pattern.split(".").entries()) {
    if (token === ">") return index < below.length;
    if (below[index] === ">" || (token !== "*" && token !== below[index])) return false;
  }
  return false;
}

/**
 * Finds a resource, creating it if missing. Reads it back, since another process may create it first with other
 * settings.
 */
export async function findOrCreate<T>(find: () => Promise<T>, make: () => Promise<unknown>): Promise<T> {
  try {
    return await find();
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
  try {
    await make();
  } catch (error) {
    return await find().catch(() => Promise.reject(error));
  }
  return await find();
}

/** Whether the error is "stream not found" or "consumer not found". */
function isMissing(error: unknown): boolean {
  return hasCause(error, ({ code }) => code === 10059 || code === 10014);
}

/** Whether the connection is permanently closed, so that the client will not reconnect. */
export function isClosed(error: unknown): boolean {
  return hasCause(error, ({ name }) => name === "ClosedConnectionError" || name === "DrainingConnectionError");
}

/** Whether the error or one of its causes matches. */
export function hasCause(error: unknown, matches: (error: ClientError) => boolean): boolean {
  return causesOf(error).some(matches);
}
