/**
 * The commands' names. Any other first argument implies `run`. This is separate from `commands.ts` to avoid an import
 * cycle, because the commands use this list.
 */
export const commandNames: readonly string[] = [
  "run",
  "migrate",
  "status",
  "replay",
  "backfill",
  "requeue",
  "pause",
  "resume",
  "unblock",
  "cancel",
  "dismiss",
  "failed",
  "dead",
  "show",
  "events",
  "prune",
  "quiet",
  "messages",
  "check",
  "catalogue",
  "deliveries",
  "targets",
  "retry",
  "erase",
  "workers",
  "completion",
];
