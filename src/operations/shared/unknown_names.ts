/**
 * Warns of a receiver or consumer that an operation names and that no process has recorded. Operations accept any name,
 * so that operators can clean up after a removed one, and a misspelt name would otherwise just select nothing.
 */
import type { Core, OutboxSetup } from "../../core.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { trackInBackground } from "../../util/background.ts";
import { setBounded } from "../../util/bounded_map.ts";
import { errorType, logger } from "../../util/log.ts";
import { MAX_SUBJECTS } from "../../util/once.ts";
import { stateOf } from "../../util/resettable_state.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";
import { messageQueries } from "../messages/queries.ts";

const log = logger(["operations"]);

type Kind = "receiver" | "consumer";

const createChecked = (): Record<Kind, Map<string, true>> => ({ receiver: new Map(), consumer: new Map() });

/**
 * Returns the keys that this outbox does not list, and that no earlier call has returned. Each key therefore costs one
 * lookup at most. The command calls this first, because it has its own notice.
 */
export function takeUncheckedReceivers(core: OutboxSetup, keys: readonly string[] = []): string[] {
  return takeUnchecked(core, "receiver", keys.filter((key) => !core.registry.receivers.has(key)));
}

function takeUnchecked(core: OutboxSetup, kind: Kind, names: readonly string[]): string[] {
  const checked = stateOf(core, createChecked)[kind];
  const unchecked = [...new Set(names)].filter((name) => !checked.has(name));
  for (const name of unchecked) setBounded(checked, name, true, MAX_SUBJECTS);
  return unchecked;
}

/**
 * Never rejects.
 *
 * @param found rows that the operation has found, whose receivers exist even if nobody announces them
 * @param within the transaction that the operation runs in
 */
export async function warnOfUnknownReceivers(
  core: OutboxSetup & Pick<Core, "background">,
  operation: string,
  keys: readonly string[] | undefined,
  found: readonly { readonly receiverKey: string }[],
  within?: StorageTransaction,
): Promise<void> {
  const { capabilities } = core.storage;
  const unchecked = takeUncheckedReceivers(core, keys).filter((key) => !found.some((row) => row.receiverKey === key));
  // A failed lookup would abort the caller's transaction, so it runs beside that, unless only one can be open.
  const isBeside = within !== undefined && !capabilities.singleWriter && capabilities.maxTransactions !== 1;
  const warning = warnUnlessKnown(operation, "receiver", unchecked, async () => {
    const announcements = await core.storage.queries(applicationQueries).lastAnnouncements(
      "relay",
      isBeside ? undefined : within,
    );
    return announcements.map(({ receiverKey }) => receiverKey);
  });
  // The transaction may hold the pool's last connection.
  if (isBeside) trackInBackground(core.background, warning);
  else await warning;
}

/** Never rejects. */
export async function warnOfUnknownConsumers(
  core: OutboxSetup,
  operation: string,
  names: readonly string[] = [],
): Promise<void> {
  const unchecked = takeUnchecked(core, "consumer", names);
  await warnUnlessKnown(
    operation,
    "consumer",
    unchecked,
    () => core.storage.queries(messageQueries).knownConsumers(unchecked),
  );
}

async function warnUnlessKnown(
  operation: string,
  kind: Kind,
  names: readonly string[],
  readKnown: () => Promise<string[]>,
): Promise<void> {
  if (names.length === 0) return;
  try {
    const known = await readKnown();
    for (const name of names.filter((name) => !known.includes(name))) {
      log.warn(
        `asked to ${operation} of ${kind} {${kind}}, which no process has recorded; check its spelling, ` +
          "unless its relay has yet to start",
        { [kind]: name },
      );
    }
  } catch (error) {
    log.debug(`could not look up a ${kind} ({error})`, { error: errorType(error) });
  }
}
