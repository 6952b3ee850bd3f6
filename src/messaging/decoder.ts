import type { IncomingMessage } from "./subscription.ts";

/** The fields that a {@linkcode MessageDecoder} found in a message. */
export interface DecodedMessage {
  /** The value to upgrade, validate and pass to the handler. */
  readonly payload: unknown;
  /** The id used for deduplication. Default: the broker's id, or the `webhook-id` or `svix-id` header. */
  readonly id?: string | number | bigint | null | undefined;
  /** Selects the handler of a webhook. A broker's own topic takes precedence. */
  readonly topic?: string | undefined;
  /** The payload's version, 1 to 32767. Default 1. */
  readonly version?: number | undefined;
  /** The aggregate id. Default: the broker's key. */
  readonly key?: string | number | bigint | null | undefined;
  /** When the event occurred, as a date or in ISO 8601. */
  readonly occurredAt?: Date | string | undefined;
  /** The id shared by a chain of related events. */
  readonly correlationId?: string | undefined;
  /** The id of the event that caused this one. */
  readonly causationId?: string | undefined;
}

/** The second argument of a {@linkcode MessageDecoder}. */
export interface DecodeContext {
  /**
   * Parses JSON like `JSON.parse`, but returns a number that would be rounded as its source text. The handler gets that
   * text even if its event has no schema.
   */
  // deno-lint-ignore no-explicit-any -- as for JSON.parse
  readonly parseJson: (json: Uint8Array | string) => any;
}

/**
 * Reads a custom envelope, or returns undefined to use the built-in formats. It runs again on every retry, so it must
 * be synchronous and deterministic. If it throws, the message is dead as `unparseable` and can be replayed.
 *
 * @example A bare JSON payload with its id in a header
 * ```ts
 * import type { MessageDecoder } from "@owed/outbox";
 *
 * export const decode: MessageDecoder = ({ headers, body }, { parseJson }) => ({
 *   id: headers["x-event-id"],
 *   payload: parseJson(body),
 * });
 * ```
 */
export type MessageDecoder = (message: IncomingMessage, context: DecodeContext) => DecodedMessage | undefined;
