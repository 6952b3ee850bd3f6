import { countResumed, pause, type PauseOptions, type PauseTarget, resume } from "../../operations/pause.ts";
import { type Fields, type PageContext, RequestError, required } from "../request.ts";
import type { Action, ActionResult, RunOptions } from "./action.ts";

/** The actions that pause and resume receivers, lanes and targets, by page name. */
export const PAUSE_ACTIONS: Readonly<Record<string, Action>> = {
  pause: {
    verb: "Pause",
    pastTense: "Paused",
    noun: "receiver",
    explanation: "Running deliveries finish. The rest wait without spending attempts, and events are still recorded.",
    reason: "optional",
    hasDuration: true,
    selectors: ["receiver", "lane"],
    async run(context, options) {
      const { receivers } = await pause(context.outbox, receiverOrLane(context.fields), pauseOptions(context, options));
      return { count: receivers.length };
    },
  },
  resume: {
    verb: "Resume",
    pastTense: "Resumed",
    noun: "receiver",
    explanation: "Relays start on the backlog, unless another pause also covers it.",
    selectors: ["receiver", "lane"],
    run: (context, options) => endPause(context, receiverOrLane(context.fields), options),
  },
  pauseTarget: {
    verb: "Pause",
    pastTense: "Paused",
    noun: "target",
    explanation: "Its running deliveries finish, and the rest wait without spending attempts. Other targets continue.",
    reason: "optional",
    hasDuration: true,
    selectors: ["receiver", "target"],
    async run(context, options) {
      const { owed } = await pause(context.outbox, targetOf(context.fields), pauseOptions(context, options));
      return { count: 1, counts: { Owed: owed } };
    },
  },
  resumeTarget: {
    verb: "Resume",
    pastTense: "Resumed",
    noun: "target",
    explanation: "Relays start on the target's backlog, unless its receiver or lane is also paused.",
    selectors: ["receiver", "target"],
    run: (context, options) => endPause(context, targetOf(context.fields), options),
  },
};

async function endPause(
  { outbox }: PageContext,
  target: PauseTarget,
  { dryRun = false }: RunOptions,
): Promise<ActionResult> {
  const { started, held } = countResumed(await resume(outbox, target, { dryRun }));
  return { count: started, held };
}

function pauseOptions(
  { fields: { reason, minutes }, actor }: PageContext,
  { dryRun = false }: RunOptions,
): PauseOptions {
  return { actor, reason, for: minutes === undefined ? undefined : { minutes: Number(minutes) }, dryRun };
}

function receiverOrLane(fields: Fields): PauseTarget {
  if (fields.target) throw new RequestError(400, "This action applies to a whole receiver or lane, not to a target.");
  return fields.lane === undefined ? { receiver: required(fields, "receiver") } : { lane: fields.lane };
}

function targetOf(fields: Fields): PauseTarget {
  return { receiver: required(fields, "receiver"), target: required(fields, "target") };
}
