import { acknowledgeStatements as acknowledgeOnPostgres } from "../../../src/storage/postgres/statements/acknowledge.ts";
import { claimStatements as claimOnPostgres } from "../../../src/storage/postgres/statements/claim.ts";
import { orderedStatements as orderedOnPostgres } from "../../../src/storage/postgres/statements/claim_ordered.ts";
import { followerStatements } from "../../../src/storage/postgres/statements/claim_followers.ts";
import { handOverStatements } from "../../../src/storage/postgres/statements/hand_over.ts";
import { turnStatements } from "../../../src/storage/postgres/statements/ordered_turns.ts";
import { fireStatements as fireOnPostgres } from "../../../src/storage/postgres/statements/fire.ts";
import { inboxStatements as inboxOnPostgres } from "../../../src/storage/postgres/statements/inbox.ts";
import { messageStatements } from "../../../src/storage/postgres/statements/messages.ts";
import { reopenStatements as reopenOnPostgres } from "../../../src/storage/postgres/statements/reopen.ts";
import { settleStatements as settleOnPostgres } from "../../../src/storage/postgres/statements/settle.ts";
import { RESTORE_ROLE, switchRole } from "../../../src/storage/postgres/statements/fragments/session.ts";
import { statementsOf } from "../../../src/storage/postgres/statements/statements.ts";
import { namesOf } from "../../../src/storage/sqlite/identifiers.ts";
import { claimStatements } from "../../../src/storage/sqlite/statements/claim.ts";
import { orderedStatements } from "../../../src/storage/sqlite/statements/claim_ordered.ts";
import { fireStatements } from "../../../src/storage/sqlite/statements/fire.ts";
import { inboxStatements } from "../../../src/storage/sqlite/statements/inbox.ts";
import { reopenStatements } from "../../../src/storage/sqlite/statements/reopen.ts";
import { settleStatements } from "../../../src/storage/sqlite/statements/settle.ts";
import { tablesOf } from "../../../src/storage/sqlite/statements/tables.ts";
import { statementsFor } from "../../../src/storage/sqlite/statements/statements.ts";
import type { Kind } from "../../processes/e2e/deployment.ts";
import { allTextsOf } from "../../support/statement_texts.ts";

/** Identifies a backend's statements by their SQL text. */
export interface KnownStatements {
  /** Statements that need fault coverage: those of fire, claim, settle, take, replay, prune and consume. */
  readonly methods: readonly string[];
  /** Returns the statement's name, or the first word of SQL that is not the library's. */
  nameOf(sql: string): string;
}

/** The statements of a prune, which are built for each call, by a part of their text. The first match counts. */
const PRUNE_STATEMENTS: Record<"Postgres" | "SQLite", Record<string, RegExp>> = {
  Postgres: {
    prunable: /^select .* named where named\.id /,
    lockPrunable: /^select .* order by event\.id for update skip locked$/,
    prune: /^with locked_events as materialized /,
    prunePart: /^with large_event as materialized /,
  },
  SQLite: {
    prunable: /^select .* named where named\.id /,
    rememberPruned: /^insert into .* select pruned\.receiver_key/,
    pruneDeliveries: /^delete from .* select pruned\.id /,
    pruneEmptiedEvents: /^delete from \S+ as event /,
    markPartlyPruned: /^update \S+ set retention_seconds /,
  },
};

/** All statements of a backend, under the names that they have in its sources. */
export function knownStatements(kind: Kind): KnownStatements {
  const [all, methods] = kind === "Postgres" ? onPostgres() : onSqlite();
  const texts = new Map(allTextsOf(all));
  // If several names share one text, the last name wins.
  const byText = new Map([...texts].map(([name, text]) => [text, name]));
  const cached = kind === "Postgres" ? [acknowledgeOnPostgres, inboxOnPostgres, messageStatements] : [];
  const variants = cached.flatMap((statementsOn) => allTextsOf(statementsOn('"owed"', 1)));
  const ofMethods = methods.flatMap(allTextsOf);
  const ofPrune = Object.entries(PRUNE_STATEMENTS[kind === "Postgres" ? kind : "SQLite"]);
  return {
    methods: [...new Set(ofMethods.map(([, text]) => byText.get(text)!)), ...ofPrune.map(([name]) => name)],
    nameOf: (sql) => {
      const known = byText.get(sql);
      if (known !== undefined) return known;
      if (!/^\s*(select|insert|update|delete|with)\b.*owed[._"]/is.test(sql) || sql.includes("ledger_")) {
        return /\w+/.exec(sql)?.[0].toLowerCase() ?? "nothing";
      }
      const [pruning] = ofPrune.find(([, pattern]) => pattern.test(sql)) ?? [];
      if (pruning !== undefined) return pruning;
      if (
        /^with rows_to_update as |^update \S+ as \w+ not indexed .* from json_each\(\?\d+\) listed\) and \(/.test(sql)
      ) return "updateRows";
      // The reads that all backends share are built for each call. SQLite's search for candidates is not one of them.
      if (sql.startsWith("select ") && !sql.includes(" as candidates from ")) return "read";
      const name = nearest(sql, [...texts, ...variants]);
      byText.set(sql, name);
      return name;
    },
  };
}

function onPostgres(): [object, object[]] {
  const schema = '"owed"';
  const all = statementsOf("owed");
  return [
    { ...all, takeRole: switchRole("none"), giveRoleBack: RESTORE_ROLE },
    [
      fireOnPostgres(schema),
      claimOnPostgres(schema),
      orderedOnPostgres(schema),
      turnStatements(schema),
      handOverStatements(schema),
      followerStatements(schema),
      { nextDueInOrder: all.nextDueInOrder, assignOrderKeys: all.assignOrderKeys },
      settleOnPostgres(schema),
      acknowledgeOnPostgres(schema),
      reopenOnPostgres(schema),
      inboxOnPostgres(schema),
    ],
  ];
}

function onSqlite(): [object, object[]] {
  const names = namesOf("owed_");
  const tables = tablesOf(names);
  return [
    statementsFor(names),
    [
      fireStatements,
      claimStatements,
      orderedStatements,
      settleStatements,
      reopenStatements,
      inboxStatements,
    ]
      .map((of) => of(tables)),
  ];
}

/** Matches a size-dependent statement to the sample with the longest common prefix, ignoring numbers. */
function nearest(sql: string, texts: readonly (readonly [name: string, text: string])[]): string {
  let [best, longest] = ["", 0];
  const text = withoutNumbers(sql);
  for (const [name, example] of texts) {
    const other = withoutNumbers(example);
    let length = 0;
    while (length < text.length && text[length] === other[length]) length++;
    if (length > longest) [best, longest] = [name, length];
  }
  if (longest < 40) throw new Error(`Unrecognised statement: ${sql}`);
  return best;
}

function withoutNumbers(sql: string): string {
  return sql.trim().replaceAll(/\d+/g, "#");
}
