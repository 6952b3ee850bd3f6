import { type DeclarationRecord, listedEventNames, type Profile } from "../../storage/contract/applications.ts";
import { howToForget } from "../../announcing/declarations.ts";
import { DEFAULT_APP } from "../../core.ts";
import type { Inspection } from "./queries.ts";
import { ROUTER, ROUTER_KEY } from "../../storage/contract/routing.ts";
import { countOf, type Finding, formatDuration, OVERDUE_MS } from "./finding.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** How many event names are looked at. */
const MAX_NAMES = 1000;

/** Finds the events of plain producers that no relay has routed in time. */
export async function unroutedFindings(
  storage: Backend,
  { owed, now }: Inspection,
  declarations: readonly DeclarationRecord[],
  ownApp: string,
): Promise<Finding[]> {
  const waiting = owed.filter(({ receiverKey }) => receiverKey === ROUTER_KEY);
  if (waiting.length === 0) return [];
  const workers = declarations.filter(({ kind }) => kind === "delivers")
    .map(({ definition }): Profile => JSON.parse(definition))
    .filter(({ isPlainProducer }) => !isPlainProducer);
  const listings = [...Map.groupBy(declarations, ({ app }) => app)]
    .map(([app, records]) => ({ app, eventNames: listedEventNames(records) }));
  const { targets } = await storage.targets.sweep(ROUTER, "", MAX_NAMES, now);
  return targets.flatMap(({ target: name, availableAt }): Finding[] => {
    const waitedMs = Number((now - availableAt) / 1000n);
    const count = waiting.find(({ eventName }) => eventName === name)?.deliveries;
    if (waitedMs < OVERDUE_MS || count === undefined) return [];
    const what = `${countOf(count, "event")} named "${name}" ${count === 1 ? "has" : "have"} waited up to ` +
      `${formatDuration(waitedMs)} to be routed`;
    const isDeclared = workers.some(({ events }) => events.includes(name));
    // A relay that only declares the event leaves it to an application that has listed a receiver.
    const hasReceiver = workers.some(({ receivers }) => receivers.some(({ events }) => events.includes(name)));
    const awaitedApp = hasReceiver ? undefined : listings.find(({ eventNames }) => eventNames.has(name))?.app;
    return [{
      id: "W017",
      level: "warning",
      what: isDeclared ? what : `${what}, and no relay declares it`,
      hint: awaitedApp === undefined ? hintForRelay(isDeclared) : hintForListing(awaitedApp, ownApp),
    }];
  });
}

function hintForRelay(isDeclared: boolean): string {
  return isDeclared
    ? `Run an up-to-date relay that lists its receivers. If one runs, look for failures of "${ROUTER_KEY}"`
    : "Run a relay that lists its receivers. If the event has none, add it to the relay's events. Until then, these " +
      "are kept until their retention ends";
}

function hintForListing(app: string, ownApp: string): string {
  const isInUse = app === ownApp && app !== DEFAULT_APP;
  return `Application "${app}" has listed a receiver for the event, so these are not pruned. ` +
    "Run a relay that lists the receiver. If you removed it, add the event to the events of that application's " +
    "relay, which routes these to no receiver after orphanAfter, or within a day if the receiver has other events" +
    (isInUse ? "" : `. ${howToForget(app, ownApp, `"${app}"`)}`);
}
