import { type Message, message, text } from "@optique/core/message";
import { multiple, optional } from "@optique/core/modifiers";
import type { Parser } from "@optique/core/parser";
import { argument, option } from "@optique/core/primitives";
import { string, type ValueParser } from "@optique/core/valueparser";
import process from "node:process";
import { buffer } from "node:stream/consumers";
import { stripVTControlCharacters } from "node:util";
import { isDeliveryId } from "../storage/contract/keys.ts";
import { isEventId } from "../util/uuid.ts";
import { decodeText } from "./decode_text.ts";
import { type IdFormat, parseIdList } from "./id_list.ts";
import { printNotice } from "./output.ts";

/** Passed instead of an id to read ids from stdin. */
const STANDARD_INPUT = "-";

interface IdKind extends IdFormat {
  readonly metavar: "EVENT_ID" | "DELIVERY_ID";
}

const EVENT: IdKind = { metavar: "EVENT_ID", expected: "the id of an event, as fire gives it", is: isEventId };
const DELIVERY: IdKind = { metavar: "DELIVERY_ID", expected: "the id of a delivery, in digits", is: isDeliveryId };

/** Positional event ids, after the application. */
export function eventIdArguments(description: Message): Parser<"sync", readonly string[], unknown> {
  return multiple(argument(idValue(EVENT), { description }));
}

/** A repeatable option for event ids. */
export function eventIdOption(name: `--${string}`, description: Message): Parser<"sync", readonly string[], unknown> {
  return multiple(option(name, idValue(EVENT), { description }));
}

/** A repeatable option for delivery ids. */
export function deliveryIdOption(
  name: `--${string}`,
  description: Message,
): Parser<"sync", readonly string[], unknown> {
  return multiple(option(name, idValue(DELIVERY), { description }));
}

/** An option for a single id, such as a cursor. */
export function oneIdOption(
  name: `--${string}`,
  kind: "event" | "delivery",
  description: Message,
): Parser<"sync", string | undefined, unknown> {
  return optional(option(name, idValue(kind === "event" ? EVENT : DELIVERY, { allowsStdin: false }), { description }));
}

/** The repeatable `--receiver` option. */
export function receiverOption(description: Message): Parser<"sync", readonly string[], unknown> {
  return multiple(option("--receiver", string({ metavar: "KEY", pattern: /\S/ }), { description }));
}

/** Whether a positional argument is an event id (or `-`) rather than the application. */
export function isEventIdArgument(text: string): boolean {
  return text === STANDARD_INPUT || isEventId(normalized(text));
}

/** Returns the event ids, expanding `-` from stdin. */
export async function eventIdsOf(named: readonly string[]): Promise<string[]> {
  return await allOf(named, EVENT);
}

/** Returns the delivery ids, expanding `-` from stdin. */
export async function deliveryIdsOf(named: readonly string[]): Promise<string[]> {
  return await allOf(named, DELIVERY);
}

function idValue({ metavar: name, expected, is }: IdKind, { allowsStdin = true } = {}): ValueParser<"sync", string> {
  const plain = string({ metavar: name });
  const error = (input: string) => message`Expected ${text(expected)}, but got ${input}.`;
  return {
    ...plain,
    parse(input) {
      const value = normalized(input);
      const isValid = is(value) || allowsStdin && value === STANDARD_INPUT;
      return isValid ? { success: true, value } : { success: false, error: error(input) };
    },
  };
}

function normalized(id: string): string {
  return id.trim().toLowerCase();
}

async function allOf(named: readonly string[], kind: IdKind): Promise<string[]> {
  const ids = named.filter((id) => id !== STANDARD_INPUT).map(normalized);
  if (ids.length === named.length) return ids;
  const input = decodeText(await buffer(process.stdin), "the standard input");
  const read = parseIdList(stripVTControlCharacters(input), kind);
  if (read.length === 0) printNotice("owed: the standard input has no ids");
  return [...ids, ...read];
}
