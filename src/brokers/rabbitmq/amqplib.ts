// Workarounds for `amqplib`, shared by the RabbitMQ publisher, subscription and task queue. Most need the client's
// private members, which `checkPrivateMembers` lists.

import { checkMembers } from "../../util/lost_guards.ts";
import { replyWithin, timeouts } from "../shared/timeouts.ts";

const guardedConnections = new WeakSet<object>();

/** More connections than an application would plausibly rotate through for one channel. */
const MAX_CONNECTIONS = 10;

/** The parts of an `amqplib` connection used here. */
interface Connection {
  on?(event: string, listener: (error: unknown, event: string) => void): unknown;
  /** Open channels by number. Channel 0 is the connection's control channel. */
  readonly channels?: readonly unknown[];
  readonly serverProperties?: { readonly version?: unknown };
  /** Whether the server has stopped reading, because of a disk or memory alarm. */
  readonly blocked?: boolean;
  close?(closed?: () => void): void;
}

/** Checks the members of a channel that this file needs. A wrapper with only public methods is skipped. */
export function checkPrivateMembers(channel: object): void {
  if (!("sendImmediately" in channel)) return;
  const connection = connectionOf(channel);
  checkMembers("amqplib", "a lost connection can crash the process", {
    "Channel.connection": connection !== undefined,
  });
  if (connection === undefined) return;
  checkMembers("amqplib", "connections that have no channel left are not closed", {
    "Connection.channels": Array.isArray(connection.channels),
  });
  // Version 0.10 lacks this member and works, so it must not fail `owed check`.
  checkMembers("amqplib", "a disk or memory alarm is mistaken for a silent connection", {
    "Connection.blocked": "blocked" in connection,
  }, "info");
  checkMembers("amqplib", "new quorum queues can drop a message after 20 redeliveries", {
    "Channel.allocate": "allocate" in channel,
    "Channel.open": "open" in channel,
  });
}

/**
 * Prevents a lost connection from crashing the process. `amqplib` emits an error on the connection, which throws if
 * there is no listener. Callers detect the loss through the channel's close event.
 */
export function handleConnectionErrors(channel: object): void {
  checkPrivateMembers(channel);
  const connection = connectionOf(channel);
  if (typeof connection?.on !== "function" || guardedConnections.has(connection)) return;
  guardedConnections.add(connection);
  // `amqplib` emits this when a listener throws, or an error event has no listener.
  connection.on("handler-error", (error, event) => {
    if (event !== "error") throw error;
  });
}

/**
 * Wraps the user's channel factory to avoid leaking connections. A typical factory connects on every call, but a
 * channel error closes only the channel. Once there are more than MAX_CONNECTIONS, those without open channels are
 * closed. A shared connection or small pool stays below that limit and is unaffected.
 */
export function withConnectionCleanup<C extends object>(open: () => Promise<C>): () => Promise<C> {
  const used = new Set<Connection>();
  return async () => {
    const channel = await open();
    const connection = connectionOf(channel);
    if (connection !== undefined) used.add(connection);
    if (used.size <= MAX_CONNECTIONS) return channel;
    for (const earlier of used) {
      if (earlier === connection || !isIdle(earlier)) continue;
      used.delete(earlier);
      closeQuietly(earlier);
    }
    return channel;
  };
}

/** Opens a channel, unless that takes too long: by default, `amqplib` waits for a handshake forever. */
export async function openInTime<C extends object>(open: () => Promise<C>): Promise<C> {
  const opening = Promise.resolve(open());
  try {
    return await replyWithin(timeouts.silenceMs, "the opening of a channel", opening);
  } catch (error) {
    opening.then(closeChannel).catch(() => {});
    throw error;
  }
}

/** Does not wait: the server does not reply on a channel that it has already closed. */
export function closeChannel(channel: object): void {
  handleConnectionErrors(channel);
  try {
    (channel as { close?(): Promise<unknown> }).close?.().catch(() => {});
  } catch { /* it was closed */ }
}

/** Whether a disk or memory alarm has made the server stop reading from the channel's connection. */
export function isBlocked(channel: object): boolean {
  return connectionOf(channel)?.blocked === true;
}

/** Whether no other channel is open on this channel's connection. */
export function hasConnectionToItself(channel: object): boolean {
  return connectionOf(channel)?.channels?.slice(1).filter((other) => other != null).length === 1;
}

/** Whether the server is known to have at least this version. */
export function isAtLeastVersion(channel: object, major: number, minor: number): boolean {
  const [ownMajor = NaN, ownMinor = NaN] = String(connectionOf(channel)?.serverProperties?.version).split(".", 2)
    .map(Number);
  return ownMajor > major || (ownMajor === major && ownMinor >= minor);
}

/** A channel that declares queues. */
export interface QueueChannel {
  assertQueue(queue: string, options: object): Promise<unknown>;
}

/** A channel that declares queues and exchanges. */
export interface DeclaringChannel extends QueueChannel {
  assertExchange(exchange: string, type: string, options: object): Promise<unknown>;
}

interface ProbeChannel extends DeclaringChannel {
  checkQueue(queue: string): Promise<{ readonly consumerCount: number }>;
  unbindQueue(queue: string, exchange: string, routingKey: string): Promise<unknown>;
  deleteExchange(exchange: string, options: object): Promise<unknown>;
  open(): Promise<unknown>;
  close(): Promise<unknown>;
  on(event: "error", listener: () => void): unknown;
}

/**
 * Opens a second channel on the same connection, because a rejected declaration closes its channel and the caller's may
 * be irreplaceable. amqplib has no public way from a channel to `createChannel()`, so this repeats what that method
 * does. Returns undefined for a wrapped or patched channel, and when the connection cannot open another.
 */
export async function openProbe(channel: object): Promise<ProbeChannel | undefined> {
  const connection = connectionOf(channel);
  if (connection === undefined || !("allocate" in channel) || Object.hasOwn(channel, "assertQueue")) return undefined;
  try {
    const probe = new (channel.constructor as new (connection: Connection) => ProbeChannel)(connection);
    // The failed call rejects with the same error.
    probe.on("error", () => {});
    await probe.open();
    return probe;
  } catch {
    return undefined;
  }
}

function connectionOf(channel: object | undefined): Connection | undefined {
  return (channel as { readonly connection?: Connection } | undefined)?.connection;
}

function isIdle({ channels }: Connection): boolean {
  return Array.isArray(channels) && channels.slice(1).every((channel) => channel == null);
}

function closeQuietly(connection: Connection): void {
  try {
    connection.close?.();
  } catch { /* it has ended */ }
}
