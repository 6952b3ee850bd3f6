import { object } from "@optique/core/constructs";
import { message } from "@optique/core/message";
import { optional } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { argument } from "@optique/core/primitives";
import { string } from "@optique/core/valueparser";
import { type Unblocked, unblockKey, type UnblockKeyOptions } from "../../operations/requeue/unblock.ts";
import { appArgument, dryRunOption, jsonOption, yesOption } from "../options.ts";
import { type Command, defineCommand, exampleFooter, printResult, withApp } from "../command.ts";
import { pluralize, printNotice } from "../output.ts";
import { confirm, reportShortfall } from "../confirm.ts";
import { exitCodes, UsageError } from "../exit_codes.ts";
import type { AppRequest } from "../open_app.ts";
import { requireOrdered } from "../unknown.ts";

const word = (metavar: "RECEIVER" | "KEY") => string({ metavar, pattern: /\S/ });

// Arguments fill these from the left, so without APP each arrives one place early; see `argumentsOf`. APP must
// therefore accept any receiver's key, even one that looks like a command or an id.
const parser = object({
  app: appArgument(() => true),
  receiver: optional(argument(word("RECEIVER"), { description: message`Key of the ordered receiver.` })),
  key: optional(
    argument(word("KEY"), { description: message`The event's key, or the id of an event that has none.` }),
  ),
  dryRun: dryRunOption(),
  yes: yesOption(),
  json: jsonOption(),
});

/** `owed unblock [APP] RECEIVER KEY`. */
export const unblock: Command = defineCommand("unblock", parser, {
  brief: message`Skip the dead deliveries that block an ordering key.`,
  usageLine: [
    { type: "optional", terms: [{ type: "argument", metavar: "OPTIONS" }] },
    { type: "optional", terms: [{ type: "argument", metavar: "APP" }] },
    { type: "argument", metavar: "RECEIVER" },
    { type: "argument", metavar: "KEY" },
  ],
  description: message`Resumes a blocked key. Skipped deliveries stay dead; if requeued later, they run before those \
still owed. To deliver them in order, use requeue instead. Asks for confirmation.`,
  footer: exampleFooter(
    ["owed unblock ./shop/outbox.ts partner.orders order-17", "skip order 17's dead deliveries"],
    ["owed unblock ./shop/outbox.ts partner.orders order-17 --dry-run", "how many deliveries it would skip"],
  ),
}, execute);

function argumentsOf({ app, receiver, key }: InferValue<typeof parser>): [string | undefined, string, string] {
  if (receiver === undefined) throw new UsageError("unblock requires a receiver and a key; see owed unblock --help");
  return key === undefined ? [undefined, app!, receiver] : [app, receiver, key];
}

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { dryRun, json } = args;
  const [module, receiver, key] = argumentsOf(args);
  // Only the declarations say which receivers are ordered.
  const request: AppRequest = { app: module, fallback: "example" };
  return await withApp(request, async (app) => {
    const { outbox, label } = app;
    await requireOrdered(app, receiver, "unblock a key of");
    const run = (options: UnblockKeyOptions) => unblockKey(outbox, receiver, key, options);
    const dead = (count: number) => pluralize(count, "dead delivery", "dead deliveries");
    const question = ({ passed }: Unblocked) =>
      passed === 0 ? null : `Let key ${key} of ${receiver} in ${label} go on past ${dead(passed)}?`;
    const asked = await confirm(outbox, args, run, question);
    const { passed } = asked?.isEmpty ? asked.found : await run({ ...asked?.preview.options, dryRun });
    reportShortfall(asked?.preview, passed);
    if (passed === 0 && !asked?.preview.size) printNotice(`owed: key ${key} of ${receiver} is not blocked`);
    const what = dead(passed);
    await printResult(json, { passed, dryRun }, () => `The key ${dryRun ? "would go" : "goes"} on past ${what}.`);
    return exitCodes.ok;
  });
}
