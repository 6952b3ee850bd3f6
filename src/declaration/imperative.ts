import { isLoggingSetUp, logger } from "../util/log.ts";
import { THIS_PROCESS, warnOnce } from "../util/once.ts";

const log = logger(["declaration"]);

/** Verbs that mark a name as a command when they come first. */
const VERBS = new Set(
  ("send resend create delete remove add update notify publish fetch get make generate calculate compute reindex sync " +
    "synchronize enqueue dispatch process execute handle perform trigger validate verify ensure reserve allocate cancel " +
    "approve reject activate deactivate enable disable register subscribe unsubscribe expire apply assign upload " +
    "download provision deprovision start stop retry")
    .split(" "),
);

/** Verbs that are also nouns (`charge.succeeded`, `order.placed`). They mark a command only if an object follows. */
const VERBS_AND_NOUNS = new Set(
  ("charge refund ship order place pay capture index reindex archive import export transfer release check build test " +
    "run set reset call email mail request report refresh invoice bill credit debit schedule book deploy print close open")
    .split(" "),
);

/** Irregular past forms. */
const IRREGULAR_PAST = new Set(
  ("sent resent paid unpaid repaid prepaid made built rebuilt bought brought caught found lost left kept held met begun " +
    "done undone drawn withdrawn given taken written overwritten chosen broken frozen stolen shown seen won hidden gone " +
    "born grown known thrown told understood sold spent swept dealt fallen risen shut set reset put read run cut split " +
    "hit bid cast quit bound become came went")
    .split(" "),
);
const NOT_PAST_TENSE = new Set("feed newsfeed need seed speed bed embed breed deed red shed".split(" "));

/** Words that describe a state: `payment_due`, `update.available`. */
const STATES = new Set(
  "due overdue available unavailable ready pending low high empty full online offline upcoming active inactive end ends"
    .split(" "),
);

/**
 * Whether a name reads as a command, such as `send_email`, `orders.create` or `ChargeCustomer`: one segment starts with
 * a bare verb, and none ends in a past form or a state. The verb lists are short to avoid false positives.
 */
export function readsAsCommand(name: string): boolean {
  const parts = name.split(/[./:\s]+/).map(wordsOf).filter((words) => words.length > 0);
  if (parts.some((words, index) => isPastOrState(words.at(-1)!, words.length > 1 || index === parts.length - 1))) {
    return false;
  }
  return parts.some(([first, ...rest]) => VERBS.has(first!) || (rest.length > 0 && VERBS_AND_NOUNS.has(first!)));
}

/**
 * Warns if an event's name or topic reads as a command, because a command couples the firing code to its receivers.
 * Warns once per name and process. If logging is not configured yet, a later call warns instead.
 */
export function warnAboutCommandName(name: string, topic: string | undefined): void {
  const found = [name, topic].find((text) => text !== undefined && readsAsCommand(text));
  if (found === undefined || !isLoggingSetUp()) return;
  warnOnce(THIS_PROCESS, "command name", name, () => {
    log.warn(
      'event {event}: "{found}" reads as a command. Name the fact, in the past tense ("order.placed", not ' +
        '"send_confirmation"), or set "imperative: true" to silence this warning',
      { event: name, found },
    );
  });
}

function wordsOf(part: string): string[] {
  return part.split(/[_-]+|(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/)
    .filter((word) => word !== "").map((word) => word.toLowerCase());
}

// A namespace that ends in "ing" is a noun, not a state: `billing`, `shipping`.
function isPastOrState(word: string, isLast: boolean): boolean {
  const ends = (word.endsWith("ed") && !NOT_PAST_TENSE.has(word)) || (isLast && word.endsWith("ing"));
  return ends || IRREGULAR_PAST.has(word) || STATES.has(word);
}
