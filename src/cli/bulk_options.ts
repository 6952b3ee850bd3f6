// The options that the commands that change deliveries share.
import { commandLine, message, text } from "@optique/core/message";
import { optional } from "@optique/core/modifiers";
import type { Parser } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { string } from "@optique/core/valueparser";
import type { RequeueDeadOptions } from "../operations/requeue/requeue.ts";
import { deliveryIdOption, deliveryIdsOf, receiverOption } from "./ids.ts";
import {
  appArgument,
  dryRunOption,
  fingerprint,
  integerOption,
  jsonOption,
  nonEmpty,
  targetOption,
  yesOption,
} from "./options.ts";
import { definedOptions } from "../util/defined_options.ts";

interface BulkArguments {
  readonly app: string | undefined;
  readonly receivers: readonly string[];
  readonly target: string | undefined;
  readonly deliveryIds: readonly string[];
  readonly fingerprint: string | undefined;
  readonly limit: number | undefined;
  readonly rate: number | undefined;
  readonly dryRun: boolean;
  readonly yes: boolean;
  readonly json: boolean;
}

/** @param groupsCommand the command that prints the fingerprints */
export function bulkOptions(
  groupsCommand: string,
): { readonly [Name in keyof BulkArguments]: Parser<"sync", BulkArguments[Name], unknown> } {
  return {
    app: appArgument(),
    receivers: receiverOption(message`Only deliveries to this receiver; repeatable.`),
    target: targetOption(message`Only deliveries to this fan-out target.`),
    deliveryIds: deliveryIdOption(
      "--delivery-id",
      message`Only this delivery; repeatable, and ${text("-")} reads ids from the standard input.`,
    ),
    fingerprint: optional(option("--fingerprint", fingerprint, {
      description: message`Only this error group, from ${commandLine(groupsCommand)}.`,
    })),
    limit: integerOption("--limit", { min: 0 }, message`At most N deliveries; 0 means none.`),
    rate: integerOption("--rate", { min: 1, max: 1_000_000 }, message`At most N deliveries a second.`),
    dryRun: dryRunOption(),
    yes: yesOption(),
    json: jsonOption(),
  };
}

/** Why deliveries are cancelled. */
export function reasonOption(): Parser<"sync", string, unknown> {
  return option("--reason", string({ metavar: "TEXT", pattern: /\S/ }), {
    description: message`The reason, stored with each delivery.`,
  });
}

/** Converts the filters and limit to an operation's options. Reads ids from stdin if asked to. */
export async function selectionOf(args: Omit<BulkArguments, "rate">): Promise<RequeueDeadOptions> {
  const { target, fingerprint, limit } = args;
  const deliveryIds = args.deliveryIds.length === 0 ? undefined : await deliveryIdsOf(args.deliveryIds);
  return definedOptions({ receivers: nonEmpty(args.receivers), target, deliveryIds, fingerprint, limit });
}

/** Whether the options select the deliveries of every receiver. */
export function isUnfiltered({ receivers, target, deliveryIds, fingerprint }: RequeueDeadOptions): boolean {
  return [receivers, target, deliveryIds, fingerprint].every((filter) => filter === undefined);
}
