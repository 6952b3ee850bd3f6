import type { Command } from "./command.ts";
import { backfillCommand } from "./commands/backfill.ts";
import { cancel } from "./commands/cancel.ts";
import { dead } from "./commands/dead.ts";
import { dismiss } from "./commands/dismiss.ts";
import { catalogueCommand } from "./commands/catalogue.ts";
import { check } from "./commands/check.ts";
import { failed } from "./commands/failed.ts";
import { events } from "./commands/events.ts";
import { messages } from "./commands/messages.ts";
import { migrate } from "./commands/migrate.ts";
import { pauseCommand, resumeCommand } from "./commands/pause.ts";
import { prune } from "./commands/prune.ts";
import { quiet } from "./commands/quiet.ts";
import { replay } from "./commands/replay.ts";
import { requeue } from "./commands/requeue.ts";
import { run } from "./commands/run.ts";
import { show } from "./commands/show.ts";
import { status } from "./commands/status.ts";
import { deliveriesCommand } from "./commands/deliveries.ts";
import { targetsCommand } from "./commands/targets.ts";
import { retryCommand } from "./commands/retry.ts";
import { eraseCommand } from "./commands/erase.ts";
import { workersCommand } from "./commands/workers.ts";
import { unblock } from "./commands/unblock.ts";

/**
 * All commands, in the order that the parser tries them. `messages` must precede `dead` and `replay`, whose names its
 * subcommands share: the first parser wins a tie. The order of the help is in `command_names.ts`.
 */
export const commands: readonly Command[] = [
  run,
  migrate,
  status,
  workersCommand,
  targetsCommand,
  deliveriesCommand,
  messages,
  failed,
  dead,
  pauseCommand,
  resumeCommand,
  retryCommand,
  requeue,
  dismiss,
  unblock,
  replay,
  backfillCommand,
  cancel,
  prune,
  eraseCommand,
  quiet,
  show,
  events,
  check,
  catalogueCommand,
];
