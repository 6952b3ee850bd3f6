/**
 * The commands' names, grouped by task as `owed --help` lists them. This is separate from `commands.ts` to avoid an
 * import cycle, because the commands use these names.
 */
export const commandGroups = {
  "Set up and run": ["run", "migrate", "catalogue", "completion"],
  "Monitor": ["status", "check", "workers", "targets", "quiet"],
  "Investigate": ["events", "deliveries", "failed", "dead", "show"],
  "Recover from failures": ["retry", "requeue", "dismiss", "unblock", "messages"],
  "Control what is delivered": ["pause", "resume", "cancel", "replay", "backfill"],
  "Delete data": ["prune", "erase"],
} as const;

/** A command can only be defined with one of these names, so the help cannot omit it. */
export type CommandName = typeof commandGroups[keyof typeof commandGroups][number];

/** Every command's name. Any other first argument implies `run`. */
export const commandNames: readonly string[] = Object.values(commandGroups).flat();
