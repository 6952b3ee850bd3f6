import type { AppSetup, Core } from "../../core.ts";
import { ownersOfForeignReceivers } from "../../delivery/fetcher/foreign_receivers.ts";
import type { AnnouncedReceiver, DeclarationRecord } from "../../storage/contract/applications.ts";
import { INTAKE_ADVICE, INTAKE_KEY } from "../../storage/contract/intake.ts";
import type { Inspection, OwedCount } from "./queries.ts";
import { ERASED_SUFFIX } from "../../storage/contract/erased.ts";
import { deliveriesAre, type Finding, formatDuration } from "./finding.ts";
import { isRoutingKey, ROUTER_KEY } from "../../storage/contract/routing.ts";

/** Finds mismatches between owed deliveries, local declarations and other processes' receivers. */
export function receiverFindings(
  inspection: Inspection,
  declarations: readonly DeclarationRecord[],
  core: AppSetup,
): Finding[] {
  const { registry, settings, identity: { app } } = core;
  const listed = new Set(registry.durableKeys);
  const since = inspection.now - BigInt(settings.orphanAfterMs) * 1000n;
  // Uses the same cutoff as the relay's orphan detection.
  const running = inspection.announced.filter(({ app, lastSeen }) => lastSeen > since && !isRoutingKey(app));
  // `unrouted.ts` reports the others.
  const owed = inspection.owed.filter(({ receiverKey }) => receiverKey !== ROUTER_KEY);
  const elsewhere = Map.groupBy(running.filter((one) => !listed.has(one.receiverKey)), (one) => one.receiverKey);
  const owners = ownersOfForeignReceivers(core, inspection.announced, declarations);
  return [
    ...orphanFindings({ ...inspection, owed }, listed, elsewhere, owners),
    ...eventFindings(owed, registry.events, elsewhere),
    ...registry.isPlainProducer ? [] : [...elsewhere].map(([key, by]) => elsewhereFinding(key, by, app, inspection)),
    ...absentFindings(registry.durableKeys, running.filter((one) => one.app === app), inspection),
  ];
}

type Elsewhere = ReadonlyMap<string, readonly AnnouncedReceiver[]>;

function orphanFindings(
  { owed: owedCounts, announced, now }: Inspection,
  listed: Set<string>,
  elsewhere: Elsewhere,
  owners: ReadonlyMap<string, string>,
): Finding[] {
  return [...sums(owedCounts.filter(({ receiverKey }) => !listed.has(receiverKey)), (one) => one.receiverKey)]
    .map(([key, count]): Finding => {
      const owed = `${deliveriesAre(count)} owed to receiver "${key}"`;
      const by = elsewhere.get(key);
      if (by !== undefined) {
        const what = `${owed}, which is not listed here but by ${describeProcess(by[0]!, now)}`;
        return { id: "W001", level: "info", what, hint: "No action needed if that process delivers them" };
      }
      if (key === INTAKE_KEY) {
        const what = `${owed}, which accepts events fired from SQL; no running process lists it`;
        return { id: "W001", level: "warning", what, hint: INTAKE_ADVICE };
      }
      const last = announced.filter((one) => one.receiverKey === key).sort((a, b) => a.lastSeen < b.lastSeen ? 1 : -1);
      const was = last[0] === undefined ? "" : `; last by ${describeProcess(last[0], now)}`;
      return {
        id: "W001",
        level: "warning",
        what: `${owed}, which no running process lists${was}`,
        hint: owners.has(key)
          ? `Relays of this application leave them to app "${owners.get(key)}". If that one is gone, cancel them`
          : "List it as durable again under this key, or cancel its deliveries; otherwise relays mark them orphaned",
      };
    });
}

function eventFindings(
  owedCounts: readonly OwedCount[],
  events: Core["registry"]["events"],
  elsewhere: Elsewhere,
): Finding[] {
  // Deleted and erased events need no finding, because relays cancel their deliveries.
  const unknown = owedCounts.filter(({ eventName: name }) =>
    name !== null && !events.has(name) && !name.endsWith(ERASED_SUFFIX)
  );
  // Another application sharing these tables may have its own events.
  const ours = unknown.filter(({ receiverKey }) => !elsewhere.has(receiverKey));
  return [...sums(ours, (one) => one.eventName!)].map(([name, count]): Finding => ({
    id: "W002",
    level: "warning",
    what: `${deliveriesAre(count)} owed for event "${name}", which is not declared here`,
    hint:
      "After a rollback, deploy the release that declares it. If it was renamed or removed, declare it under that " +
      "name until its deliveries are settled, or cancel them",
  }));
}

function elsewhereFinding(
  key: string,
  by: readonly AnnouncedReceiver[],
  app: string,
  { now }: Inspection,
): Finding {
  const own = by.find((one) => one.app === app);
  return {
    id: "R001",
    level: own === undefined ? "info" : "warning",
    what: `receiver "${key}" is listed by ${describeProcess(own ?? by[0]!, now)}, and not here`,
    hint: own === undefined
      ? "No action needed if another application uses these tables on purpose"
      : "Give every process of the application the same list; this is expected during a deployment. If that is " +
        "another application, give each its own schema or prefix",
  };
}

/** Finds local receivers that a running release of this application lacks, and so does not deliver to. */
function absentFindings(keys: readonly string[], own: readonly AnnouncedReceiver[], { now }: Inspection): Finding[] {
  return [...Map.groupBy(own, ({ release }) => release)].flatMap(([, rows]) => {
    const has = new Set(rows.map(({ receiverKey }) => receiverKey));
    return keys.filter((key) => !has.has(key)).map((key): Finding => ({
      id: "R002",
      level: "warning",
      what: `receiver "${key}" is listed here, and not by ${describeProcess(rows[0]!, now)}`,
      hint: "Its relays do not deliver to that receiver; deploy the same list everywhere",
    }));
  });
}

function describeProcess({ app, release, lastSeen }: AnnouncedReceiver, now: bigint): string {
  const which = release === "" ? `app "${app}"` : `release "${release}" of app "${app}"`;
  return `${which}, seen ${formatDuration(Number((now - lastSeen) / 1000n))} ago`;
}

function sums(owedCounts: readonly OwedCount[], by: (one: OwedCount) => string): Map<string, number> {
  const all = new Map<string, number>();
  for (const one of owedCounts) all.set(by(one), (all.get(by(one)) ?? 0) + one.deliveries);
  return all;
}
