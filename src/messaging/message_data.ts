/** Turns the data of a consumed message into the payload for its handler. */
import { decodeJson, PayloadUndecodable, PayloadUpgradeFailed } from "../declaration/codec.ts";
import type { AnyEventDefinition } from "../declaration/event.ts";
import type { Json } from "../declaration/json.ts";
import { decodeLongNumbers } from "../declaration/long_numbers.ts";

/** The data of a message. */
export interface MessageData {
  /** Exactly what was sent: JSON with no number rounded, text, bytes, or the result of a custom decoder. */
  readonly payload: unknown;
  /** The text of the numbers that JavaScript cannot hold, which are strings in the payload. */
  readonly longNumbers?: ReadonlySet<string> | undefined;
  /** Whether the application's own decoder asked for those strings. */
  readonly expectsText?: boolean | undefined;
  /** For text or bytes, which may be JSON despite their content type. Throws if they are not. */
  readonly asJson?: (() => MessageData) | undefined;
}

/**
 * Upgrades and validates a message's data. Text or bytes are parsed as JSON only if the declaration refuses them as
 * they are. May return a promise.
 *
 * @param exactDecimals whether the application expects long decimals as text, whatever its schema
 * @throws as {@linkcode decodeJson} does
 */
export function payloadFor(
  event: AnyEventDefinition,
  data: MessageData,
  version: number,
  exactDecimals: boolean,
): unknown | Promise<unknown> {
  const decode = ({ payload, longNumbers, expectsText = false }: MessageData): unknown => {
    if (!longNumbers?.size) return decodeJson(event, payload as Json, version);
    const allowsEither = exactDecimals || expectsText || event.schema !== undefined;
    return decodeLongNumbers(event, { payload, version, longNumbers, allowsEither, exactDecimals });
  };
  const { asJson } = data;
  if (asJson === undefined || event.schema === undefined) return decode(data);
  return Promise.try(decode, data).catch(async (error) => {
    // A schema that threw has not judged the data.
    if (!(error instanceof PayloadUndecodable || error instanceof PayloadUpgradeFailed)) throw error;
    const json = await Promise.try(asJson).catch(() => Promise.reject(error));
    return await Promise.try(decode, json).catch((second) => {
      // If the schema rejects the JSON as a whole, the data was probably not meant as JSON.
      throw second instanceof PayloadUndecodable && second.issues.length > 0 && second.path === "" ? error : second;
    });
  });
}
