/**
 * Keeps a prune from rereading all the expired events that it must keep, such as those with a dead delivery.
 *
 * Each scan goes from the oldest row to the newest, so kept rows collect at its start. A prune therefore begins behind
 * them, at the scan's frontier. It then rechecks them, from where the previous prune stopped.
 */
import type { OutboxSetup } from "../../core.ts";
import type { DeclarationRecord } from "../../storage/contract/applications.ts";
import { errorType, logger } from "../../util/log.ts";
import { stateOf } from "../../util/resettable_state.ts";
import { profileNameOf } from "../../announcing/declarations.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";

const log = logger(["relay"]);

/** The kind of the declaration that holds the cursors, for processes that prune only once. */
const KIND = "prune cursors";

/** How many pages of kept rows an automatic prune rechecks in each scan. Those in which it deletes do not count. */
export const RECHECKED_PAGES = 20;

/** Prunes the page that follows a cursor, or the first one for an empty cursor. `next` is null after the last. */
export type PrunePage = (after: string) => Promise<{ readonly next: string | null; readonly hasDeleted: boolean }>;

/** Runs all or part of the scan of that name. */
export type Scanner = (name: string, prunePage: PrunePage) => Promise<void>;

interface Cursors {
  /** The end of the last page in which a prune deleted nothing. Rows that expire later sort after it. */
  frontier: string;
  /** Where the recheck of the rows before the frontier resumes. */
  recheck: string;
}

/** Reads every row. */
export const scanAll: Scanner = async (_name, prunePage) => {
  for (let after: string | null = ""; after !== null;) after = (await prunePage(after)).next;
};

const createCursors = (): Map<string, Cursors> => new Map();

/** The cursors of one prune. Disposal stores those that have moved. */
export class PruneCursors implements AsyncDisposable {
  readonly #core: OutboxSetup;
  readonly #byScan: Map<string, Cursors>;
  readonly #recheckedPages: number;
  #hasMoved = false;

  /** @param recheckedPages how many pages of kept rows each scan rechecks; `Infinity` for all */
  constructor(core: OutboxSetup, declarations: readonly DeclarationRecord[], recheckedPages: number) {
    this.#core = core;
    this.#byScan = stateOf(core, createCursors);
    this.#recheckedPages = recheckedPages;
    if (this.#byScan.size > 0) return;
    const ownName = profileNameOf(core);
    const stored = declarations.find(({ app, kind, name }) =>
      app === core.identity.app && kind === KIND && name === ownName
    );
    for (const [name, cursors] of Object.entries<Cursors>(JSON.parse(stored?.definition ?? "{}"))) {
      this.#byScan.set(name, cursors);
    }
  }

  /** Reads the rows behind the frontier, and then rechecks those before it. */
  readonly scan: Scanner = async (name, prunePage) => {
    const { frontier = "", recheck = "" } = this.#byScan.get(name) ?? {};
    for (let after: string | null = frontier; after !== null;) {
      const { next, hasDeleted } = await prunePage(after);
      if (!hasDeleted && next !== null) this.#move(name, { frontier: next });
      after = next;
    }
    if (frontier === "") return;
    await this.#recheck(name, recheck, prunePage);
    // That began in the middle.
    if (this.#recheckedPages === Infinity && recheck !== "") await this.#recheck(name, "", prunePage);
  };

  async #recheck(name: string, start: string, prunePage: PrunePage): Promise<void> {
    let after: string | null = start;
    try {
      for (let keptPages = 0; after !== null && keptPages < this.#recheckedPages;) {
        const { next, hasDeleted } = await prunePage(after);
        if (!hasDeleted) keptPages++;
        after = next;
      }
    } finally {
      if ((after ?? "") !== start) this.#move(name, { recheck: after ?? "" });
    }
  }

  #move(name: string, moved: Partial<Cursors>): void {
    this.#byScan.set(name, { frontier: "", recheck: "", ...this.#byScan.get(name), ...moved });
    this.#hasMoved = true;
  }

  /** Never rejects, because without stored cursors a prune is only slower. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#hasMoved) return;
    const { storage, identity, clock } = this.#core;
    const definition = JSON.stringify(Object.fromEntries(this.#byScan));
    try {
      const declaration = { kind: KIND, name: profileNameOf(this.#core), definition };
      await storage.queries(applicationQueries).declare(identity.app, [declaration], clock.now());
    } catch (error) {
      log.debug("could not record where the prune stopped ({error})", { error: errorType(error) });
    }
  }
}
