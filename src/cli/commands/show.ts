import { object, or } from "@optique/core/constructs";
import { message, text } from "@optique/core/message";
import type { InferValue } from "@optique/core/parser";
import { argument, option } from "@optique/core/primitives";
import type { ValueParser } from "@optique/core/valueparser";
import { isDeliveryId } from "../../storage/contract/keys.ts";
import { showMessage, type ShownMessage } from "../../operations/inspect/attempt_history.ts";
import { eventIdOfDelivery } from "../../operations/inspect/lookups.ts";
import { showEvent, type ShownEvent } from "../../operations/inspect/show.ts";
import { appArgument, exactValue, isUuid, jsonOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { NotFoundError } from "../exit_codes.ts";
import { formatMessageTimeline, formatTimeline } from "../timeline.ts";
import { owedCommand } from "../../util/command_line.ts";

const MISSING_ID = message`show requires the id of an event or of a delivery; the command ${
  text("events")
} lists events.`;
/** A lone argument is parsed as ID, although it may be APP. */
const MODULE_PATH = /[/\\]|\.[cm]?[jt]sx?$/;

const id: ValueParser<"sync", string> = {
  mode: "sync",
  metavar: "ID",
  placeholder: "",
  parse: (input) =>
    isUuid(input) || isDeliveryId(input) ? { success: true, value: input.toLowerCase() } : {
      success: false,
      error: MODULE_PATH.test(input)
        ? MISSING_ID
        : message`Expected the id of an event, a UUID as fire gives it, or of a delivery, in digits, but got ${input}; the command ${
          text("events")
        } lists events.`,
    },
  format: (value) => value,
};

const arguments_ = {
  id: argument(id, {
    description: message`Id of the event, or of one of its deliveries, as shown in logs.`,
  }),
  payload: option("--payload", { description: message`Show the payload too, its private values replaced.` }),
  json: jsonOption(),
};

const ofMessage = object({
  app: appArgument(),
  messageId: option("--message-id", exactValue("ID"), {
    description: message`Show a message that consumers received, instead of an event.`,
  }),
  payload: arguments_.payload,
  json: jsonOption(),
});

const parser = or(object(arguments_), object({ app: appArgument(), ...arguments_ }), ofMessage, {
  errors: { noMatch: MISSING_ID },
});

/** `owed show [APP] ID`. APP rejects ids, so a single argument is unambiguous. */
export const show: Command = defineCommand("show", parser, {
  brief: message`Show an event with its cause, effects and deliveries.`,
  description: message`Prints a timeline on a terminal, JSON otherwise. Includes the first two and latest eight \
failed attempts of each delivery, with stacks and causes. On a terminal, the library's own stack frames are folded, \
and deliveries other than the requested one are summarised, as are most of an event's if it has over ten; --json has \
them all. Exits with 3 if the event does not exist.`,
  footer: exampleFooter(
    ["owed show ./shop/outbox.ts 01998a3e-5f00-7000-8000-000000000000", "by event id"],
    ["owed show ./shop/outbox.ts 4711", "by delivery id"],
    ["owed show ./billing/outbox.ts --message-id evt_1042", "a consumed message"],
    ["owed show ./shop/outbox.ts 01998a3e-5f00-7000-8000-000000000000 --payload", "include the payload"],
  ),
}, execute);

async function execute({ json, ...rest }: InferValue<typeof parser>): Promise<void> {
  await withApp({ app: "app" in rest ? rest.app : undefined, fallback: "tables" }, async ({ outbox, name }) => {
    if ("messageId" in rest) {
      const found = await showMessage(outbox, rest.messageId, { payload: rest.payload });
      if (found.length === 0) {
        throw new NotFoundError(
          `Cannot show message ${rest.messageId}: no consumer of ${name} has one with that id; ` +
            `for a CloudEvent whose id is not a UUID, pass "SOURCE ID"`,
        );
      }
      return await printResult(
        json,
        found.map(documentOf),
        (width) => found.flatMap((one) => ["", ...formatMessageTimeline(one, width)]).slice(1),
      );
    }
    const { id, payload } = rest;
    const deliveryId = isUuid(id) ? undefined : id;
    const eventId = deliveryId === undefined ? id : await eventIdOfDelivery(outbox, deliveryId);
    const shown = eventId === undefined ? null : await showEvent(outbox, eventId, { payload });
    if (shown === null) {
      const what = isUuid(id) ? "event" : "delivery";
      throw new NotFoundError(
        `Cannot show ${what} ${id}: ${name} has none with that id; see "${owedCommand("events")}"`,
      );
    }
    await printResult(json, documentOf(shown), (width) => formatTimeline(shown, { width, deliveryId }));
  });
}

function documentOf({ payload, ...event }: ShownEvent | ShownMessage): object {
  if (payload === undefined) return event;
  return { ...event, ..."value" in payload ? { payload: payload.value } : { payloadWithheld: payload.withheld } };
}
