import { MigrationsDiffer } from "../../../errors.ts";
import type { Migration } from "../../storage.ts";
import { digest, quoted } from "../identifiers.ts";
import { TABLES } from "./001_tables.ts";
import { ORDERED } from "./002_ordered.ts";
import { REPLICA_IDENTITY } from "./003_replica_identity.ts";
import { RECEIVER_LIMITS } from "./004_receiver_limits.ts";
import { ATTEMPT_HISTORY } from "./005_attempt_history.ts";
import { PAUSES } from "./006_pauses.ts";
import { INBOX_PRUNE } from "./007_inbox_prune.ts";
import { TARGET_LIMITS } from "./008_target_limits.ts";
import { TARGET_INDEXES } from "./009_target_indexes.ts";
import { HEARTBEATS } from "./010_heartbeats.ts";

/** Append-only. Never change a released text: databases store its checksum. */
const STEPS: readonly { readonly name: string; readonly text: string }[] = [
  { name: "tables", text: TABLES },
  { name: "ordered", text: ORDERED },
  { name: "replica_identity", text: REPLICA_IDENTITY },
  { name: "receiver_limits", text: RECEIVER_LIMITS },
  { name: "attempt_history", text: ATTEMPT_HISTORY },
  { name: "pauses", text: PAUSES },
  { name: "inbox_prune", text: INBOX_PRUNE },
  { name: "target_limits", text: TARGET_LIMITS },
  { name: "target_indexes", text: TARGET_INDEXES },
  { name: "heartbeats", text: HEARTBEATS },
];

/** A migration, with the checksum of its text before the schema's name was put in. */
export interface Step extends Migration {
  readonly checksum: string;
}

/** A row of the `migrations` table. */
export interface Applied {
  readonly version: number;
  readonly name: string;
  readonly checksum: string;
}

/** The migrations of a schema. */
export function migrationsOf(schema: string): readonly Step[] {
  return STEPS.map(({ name, text }, index) => ({
    version: index + 1,
    name,
    sql: text.replaceAll("{schema}", () => quoted(schema)),
    checksum: digest(text),
  }));
}

/**
 * Which steps are missing.
 *
 * @throws {MigrationsDiffer} when the database has a step that is not here, or one whose text differs.
 */
export function missingFrom(applied: readonly Applied[], steps: readonly Step[], schema: string): Step[] {
  for (const { version, name, checksum } of applied) {
    const step = steps.find((candidate) => candidate.version === version);
    if (step === undefined) {
      throw new MigrationsDiffer(
        `Cannot use schema "${schema}": it has migration ${version} (${name}), which this release does not know; ` +
          `a newer release migrated it, so update @owed/outbox here too`,
        version > steps.length,
      );
    }
    if (step.checksum !== checksum) {
      throw new MigrationsDiffer(
        `Cannot use schema "${schema}": its migration ${version} (${name}) differs from this release's; ` +
          `a database keeps the text that it was migrated with, so restore the release that wrote it`,
      );
    }
  }
  const has = new Set(applied.map(({ version }) => version));
  return steps.filter(({ version }) => !has.has(version));
}
