import { describeDuration } from "../../util/duration.ts";
import { requireInteger, requireName } from "../../util/validation.ts";
import { logger } from "../../util/log.ts";
import { checkMembers } from "../../util/lost_guards.ts";
import { warnOnce } from "../../util/once.ts";
import { causesOf, type ClientError } from "../shared/causes.ts";
import { describeClientError } from "../shared/errors.ts";
import type { LossRisk } from "../shared/loss_guard.ts";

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
  /** The number of replicas, if configured. */
  readonly replicas: number | undefined;
}

/** A stream's configuration, as the server reports it. A limit of -1 or 0 means none. */
export interface StreamConfig {
  readonly subjects?: readonly string[];
  readonly retention?: string;
  readonly storage?: string;
  readonly persist_mode?: string;
  readonly num_replicas?: number;
  readonly max_msgs?: number;
  readonly max_bytes?: number;
  readonly max_msgs_per_subject?: number;
  readonly discard?: string;
  readonly discard_new_per_subject?: boolean;
  readonly no_ack?: boolean;
  readonly duplicate_window?: number;
}

/** A stream, as the server reports it. */
export interface StreamInfo {
  readonly config: StreamConfig;
  readonly cluster?: { readonly name?: string; readonly leader?: string };
}

const DEFAULT_WINDOW_MS = 120_000;

const DEFAULT_STREAM = "facts";
const CLUSTER_REPLICAS = 3;
const NOT_A_CLUSTER = 10074;
/** Too few servers, too little storage, or an account without limits for that many replicas. */
const CANNOT_PLACE: readonly unknown[] = [10005, 10023, 10120];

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

/** Checks the members of a JetStream client that `ping` needs. Wrappers with only public methods are skipped. */
function checkPrivateMembers(client: object): void {
  if (!("parseJsResponse" in client)) return;
  const { nc } = client as { readonly nc?: { readonly protocol?: object } };
  checkMembers("@nats-io/jetstream", "a silent connection can go unnoticed for six minutes", {
    "JetStreamClient.nc": nc !== undefined,
  });
  if (nc === undefined || !("_check" in nc)) return;
  checkMembers("@nats-io/nats-core", "rejected credentials are reported as a lost connection", {
    "NatsConnection.protocol.lastError": "lastError" in (nc.protocol ?? {}),
  });
}

/** Applies defaults, and rejects names that are invalid in NATS or contain wildcards. */
export function resolveStreamSettings(
  action: string,
  { stream = DEFAULT_STREAM, subjectPrefix = stream, replicas }: Partial<StreamSettings>,
  duplicateWindowMs?: number,
): StreamSettings {
  requireName(stream, action, "the stream");
  requireName(subjectPrefix, action, "subjectPrefix");
  if (replicas !== undefined) requireInteger(replicas, 1, 5, "replicas of a NATS stream");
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
 * Creates the stream if missing, and returns its description. An existing stream is not modified, because its limits
 * and replicas are the operator's choice.
 *
 * @throws {Error} if the stream cannot work with owed, or the client cannot read it
 */
export async function declareStream(streams: NatsStreams, settings: StreamSettings): Promise<StreamInfo> {
  const { stream, subjectPrefix, duplicateWindowMs, replicas = 1 } = settings;
  const info = await findOrCreate<StreamInfo>(() => streams.info(stream), () => createStream(streams, settings));
  const { config } = info;
  const reason = configProblem(config, subjectPrefix);
  if (reason !== undefined) throw new Error(`the stream "${stream}" is not fit for facts: ${reason}`);
  const { num_replicas: actual = 1 } = config;
  if (actual < replicas) {
    warnOnce(settings, "few replicas", null, () => {
      log.warn(
        'the stream {stream} has {replicas} of {asked} replicas; run "nats stream edit {stream} --replicas {asked}"',
        { stream, replicas: actual, asked: replicas },
      );
    });
  }
  const windowMs = (config.duplicate_window ?? 0) / 1e6;
  if (duplicateWindowMs !== undefined && windowMs < duplicateWindowMs) {
    warnOnce(settings, "short window", null, () => {
      log.warn("the stream {stream} has a duplicate window of {duration}, less than the requested {askedDuration}", {
        stream,
        window: windowMs,
        asked: duplicateWindowMs,
        duration: describeDuration(windowMs),
        askedDuration: describeDuration(duplicateWindowMs),
      });
    });
  }
  return info;
}

/** Its durable consumers inherit its replicas. A cluster that lacks servers, perhaps only now, never gets fewer. */
async function createStream(streams: NatsStreams, settings: StreamSettings): Promise<unknown> {
  const { stream, subjectPrefix, duplicateWindowMs, replicas } = settings;
  const create = (num_replicas: number) =>
    streams.add({
      name: stream,
      subjects: [`${subjectPrefix}.>`],
      retention: "limits",
      storage: "file",
      // The stream has no limit, but an operator may add one.
      discard: "new",
      num_replicas,
      duplicate_window: (duplicateWindowMs ?? DEFAULT_WINDOW_MS) * 1e6,
    });
  if (replicas !== undefined) return await create(replicas);
  try {
    return await create(CLUSTER_REPLICAS);
  } catch (cause) {
    if (hasCause(cause, ({ code }) => code === NOT_A_CLUSTER)) return await create(1);
    if (!hasCause(cause, ({ code }) => CANNOT_PLACE.includes(code))) throw cause;
    throw new Error(
      `the stream "${stream}" cannot get ${CLUSTER_REPLICAS} replicas; start the cluster's missing servers, or set ` +
        `replicas (${describeClientError(cause)})`,
      { cause },
    );
  }
}

/** Finds a setting with which the stream drops confirmed messages, other than by their age. */
export function lossRiskOf(stream: string, { config, cluster }: StreamInfo): LossRisk | undefined {
  const { storage, max_msgs = -1, max_bytes = -1, max_msgs_per_subject = -1, discard } = config;
  if (storage === "memory") {
    return { reason: `the stream "${stream}" is in memory`, remedy: "recreate it with file storage" };
  }
  if (config.persist_mode === "async") {
    return {
      reason: `the stream "${stream}" confirms a message before writing it`,
      remedy: "recreate it without persist_mode: async",
    };
  }
  // A single server also reports `cluster`: without a name or, if it is a leaf node, with its own.
  if (config.num_replicas === 1 && cluster?.name && cluster.name !== cluster.leader) {
    return {
      reason: `the stream "${stream}" has one replica on a cluster`,
      remedy: `run "nats stream edit ${stream} --replicas ${CLUSTER_REPLICAS}"`,
      harmless: "on a single server that has a cluster's name",
    };
  }
  const reason = `the stream "${stream}" discards unread messages at its limit`;
  const discarding = (settings: string): LossRisk => ({
    reason,
    remedy: `replace that limit with max_age. To stop publishing at the limit instead, where consuming frees no ` +
      `space, give it ${settings}`,
  });
  if (max_msgs_per_subject > 0 && !config.discard_new_per_subject) {
    return discarding("discard: new and discard_new_per_subject");
  }
  return (max_msgs > 0 || max_bytes > 0) && discard !== "new" ? discarding("discard: new") : undefined;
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
