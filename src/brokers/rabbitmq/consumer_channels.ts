/** The channels on which a subscription or task worker consumes, one after another. */
import { withFailureCause } from "../../util/failure_policy.ts";
import { describeClientError } from "../shared/errors.ts";
import { closeChannel, openInTime, openProbe, withConnectionCleanup } from "./amqplib.ts";
import { causeOf } from "./causes.ts";

interface Channel {
  /** Absent from a wrapper that was written for a task worker, whose closing then goes unnoticed. */
  on?(event: string, listener: (error: unknown) => void): unknown;
}

/** Why a channel can no longer be used. */
export class ChannelEnded extends Error {
  /** Whether the server closed only this channel, so that its connection can open another. */
  readonly isChannelError: boolean;

  /** @param error the channel's error, if it had one */
  constructor(error?: unknown) {
    super(`its channel has ended: ${error === undefined ? "it was closed" : describeClientError(error)}`);
    this.isChannelError = error !== undefined;
    withFailureCause(this, error === undefined ? "connectionLost" : causeOf(error));
  }
}

const closings = new WeakMap<Channel, AbortSignal>();

/** Aborts with `ChannelEnded` when the channel closes. A channel that is used again gets no more listeners. */
export function closingOf(channel: Channel): AbortSignal {
  const known = closings.get(channel);
  if (known) return known;
  const closing = new AbortController();
  // An unhandled error event would crash the process.
  channel.on?.("error", (error) => closing.abort(new ChannelEnded(error)));
  channel.on?.("close", () => closing.abort(new ChannelEnded()));
  closings.set(channel, closing.signal);
  return closing.signal;
}

export interface ConsumerChannels<C> {
  /** Whether the next channel can be on another connection. */
  readonly canReconnect: boolean;
  /** Whether there can be no next channel. */
  readonly isExhausted: boolean;
  next(): Promise<C>;
  /** Call once nothing more will be sent on a channel that has failed. */
  release(channel: C & object): void;
}

/** @param source the application's channel, or its function that opens one */
export function consumerChannels<C extends Channel>(source: C | (() => Promise<C>)): ConsumerChannels<C> {
  if (typeof source !== "function") return new GivenChannel(source);
  const open = withConnectionCleanup(source);
  return { canReconnect: true, isExhausted: false, next: () => openInTime(open), release: closeChannel };
}

/** Uses the application's channel until the server closes it, and then another on the same connection. */
class GivenChannel<C extends Channel> implements ConsumerChannels<C> {
  readonly canReconnect = false;
  #channel: C;
  #hasFailedToOpen = false;

  constructor(channel: C) {
    this.#channel = channel;
  }

  get isExhausted(): boolean {
    return this.#hasFailedToOpen || closingOf(this.#channel).reason?.isChannelError === false;
  }

  async next(): Promise<C> {
    const { aborted, reason } = closingOf(this.#channel);
    if (!aborted) return this.#channel;
    const sibling = this.isExhausted ? undefined : await openProbe(this.#channel);
    this.#hasFailedToOpen = sibling === undefined;
    if (sibling === undefined) throw reason;
    // It has the class of the first.
    return this.#channel = sibling as unknown as C;
  }

  release(): void {}
}
