import type { Migration } from "../../contract/storage.ts";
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
import { FIRE_FUNCTION } from "./011_fire_function.ts";
import { DECLARATIONS } from "./012_declarations.ts";
import { SAFE_DEFAULTS } from "./013_safe_defaults.ts";
import { MESSAGE_ORDER } from "./014_message_order.ts";
import { DURABLE_DUPLICATES } from "./015_durable_duplicates.ts";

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
  { name: "fire_function", text: FIRE_FUNCTION },
  { name: "declarations", text: DECLARATIONS },
  { name: "safe_defaults", text: SAFE_DEFAULTS },
  { name: "message_order", text: MESSAGE_ORDER },
  { name: "durable_duplicates", text: DURABLE_DUPLICATES },
];

/** The number of migrations in 0.1.0. */
export const BASELINE = 2;

/** A migration, with the checksum of its text before the schema's name was put in. */
export interface Step extends Migration {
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
