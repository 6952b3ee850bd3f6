// What every change that an operator can make has in common. A GET request previews an action with a dry run
// (`pages/confirm.ts`), and the form's POST performs it (`perform.ts`).

import type { Leftovers } from "../../operations/erase/erase.ts";
import type { Remainder } from "../../operations/erase/remainders.ts";
import type { PreviewOptions } from "../../operations/shared/preview.ts";
import type { Fields, PageContext } from "../request.ts";

/** The fields that an operator types into a confirmation form, all unset. */
export const INPUTS: Fields = { reason: undefined, minutes: undefined, rate: undefined };

export type RunOptions = PreviewOptions & { readonly limit?: number };

/** What an action changed, or would change. */
export interface ActionResult {
  readonly count: number;
  /** How many more a resume does not start, because another pause covers them. */
  readonly held?: number;
  /** The page of its result, if it has one of its own. */
  readonly url?: string;
  /** Further counts by label, for the preview. */
  readonly counts?: Readonly<Record<string, number>>;
  /** The first messages affected, whose payloads are shown. */
  readonly messageIds?: readonly string[];
  /** What an erasure would leave. */
  readonly erasure?: ErasurePreview;
}

/** What an erasure shows in its preview. */
export interface ErasurePreview extends Leftovers {
  /** The events that are erased in place of the subject's own. */
  readonly others: Pick<Remainder, "description" | "eventIds"> | undefined;
}

/** A change that an operator previews and then confirms. */
export interface Action {
  readonly verb: string;
  readonly pastTense: string;
  /** What `run` counts, in the singular. */
  readonly noun: string;
  readonly explanation: string;
  readonly isDestructive?: boolean;
  readonly reason?: "required" | "optional";
  readonly hasDuration?: boolean;
  readonly hasRate?: boolean;
  /** Whether its result offers to restore the deliveries. */
  readonly offersRestore?: boolean;
  /** The fields that select its rows. Its preview and log entry show no others. */
  readonly selectors: readonly string[];
  /** The selectors whose values stay out of logs and URLs. */
  readonly personalSelectors?: readonly string[];
  /** A bulk change passes `options` to its operation. */
  run(context: PageContext, options: RunOptions): Promise<ActionResult>;
}

/** The fields that select what an action changes. */
export function selectionOf({ selectors }: Action, fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => selectors.includes(name)));
}
