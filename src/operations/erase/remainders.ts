// Finds what the tables still hold of an erased key or actor. None of it is erased unasked: an event that only
// mentions the person may be someone else's, and ending a target's pause would start its deliveries.
import type { Core } from "../../core.ts";
import { REDACTED } from "../../declaration/redact.ts";
import { isActive } from "../../delivery/pauses/periods.ts";
import { heartbeatQueries } from "../../storage/sql/queries/heartbeats.ts";
import { pauseQueries, type PauseSnapshot } from "../../storage/sql/queries/pauses.ts";
import { isEventId } from "../../util/uuid.ts";
import type { RelayReport } from "../monitor/workers.ts";
import { pausedTargets, withReference } from "../shared/references.ts";
import type { Erased } from "./result.ts";
import { searchQueries } from "./search_queries.ts";
import type { SearchTerm } from "./search_term.ts";

/** The rows of one kind that an erasure leaves. */
export type Remainder = Erased["remaining"][number];

/** Where the rows of a {@linkcode Remainder} are. */
export type RemainderKind = Remainder["kind"];

/** The key or actor that is erased. */
export interface Subject {
  readonly by: "key" | "actor";
  readonly term: SearchTerm;
}

/** The rows that an erasure has dealt with. It has erased them or counted them as running, or would in a dry run. */
export interface Covered {
  hasEvent(id: string): boolean;
  hasMessage(consumer: string, messageId: string): boolean;
  hasRank(consumer: string): boolean;
}

/** What each kind counts, and the rest of its description. In the order in which they are reported. */
const KINDS: Readonly<Record<RemainderKind, readonly [noun: string, rest: string]>> = {
  newEvents: ["matching event", "that the erasure did not include. Erase again."],
  newMessages: ["matching stored message", "that the erasure did not include. Erase again."],
  running: ["row", "that a running attempt was using. Erase again once it has ended."],
  key: ["other event", "whose key holds the erased value."],
  actor: ["other event", "whose actor holds the erased value."],
  correlationId: ["other event", "whose correlation id holds the erased value."],
  target: [
    "other event",
    "with a target that holds the erased value. Erasing an event cancels its deliveries to every target.",
  ],
  text: ["other event", "whose payload, errors or other text hold the erased value."],
  messages: ["other stored message", "whose key, content or errors hold the erased value."],
  messageIds: [
    "message id",
    "holding the erased value. An id is kept to recognize duplicates, until its inbox is pruned.",
  ],
  pausedTargets: [
    "paused target",
    "whose name holds the erased value. After the erasure, resume it. The next erasure or prune then deletes its name.",
  ],
  pauses: [
    "other pause",
    "whose target, reason or actor holds the erased value. A prune deletes a target's ended pause, and a new pause " +
    "replaces any other.",
  ],
  heartbeats: [
    "relay",
    "whose heartbeat names the erased value as a held target, until the hold ends or the relay stops.",
  ],
};

/** Whether the text names a kind. */
export function isRemainderKind(text: string): text is RemainderKind {
  return Object.hasOwn(KINDS, text);
}

/** Describes a number of rows. The description never quotes them. */
export function remainderOf(
  kind: RemainderKind,
  count: number,
  eventIds: readonly string[] = [],
  messageIds: readonly string[] = [],
): Remainder {
  const [noun, rest] = KINDS[kind];
  const description = `${count} ${noun}${count === 1 ? "" : "s"} ${rest}`;
  return { kind, count, description, eventIds: sortedSet(eventIds), messageIds: sortedSet(messageIds), targets: [] };
}

/**
 * Lists what an erasure leaves. An erasure by event id has no subject to search for.
 *
 * @returns also whether there are pauses of further targets, whose names may identify the person in another way
 */
export async function findRemainders(
  core: Pick<Core, "storage" | "clock">,
  subject: Subject | undefined,
  { covered, running, signal }: { covered: Covered; running: number; signal?: AbortSignal | undefined },
): Promise<{ remaining: Remainder[]; hasOtherPauses: boolean }> {
  const pauses = await core.storage.queries(pauseQueries).read(core.clock.now());
  const found = [remainderOf("running", running)];
  if (subject) {
    const events = await inEvents(core, subject, covered, signal);
    const listedIds = new Set(events.flatMap(({ kind, eventIds }) => kind === "newEvents" ? [] : eventIds));
    found.push(...events, ...await inMessages(core, subject, covered, listedIds, signal));
    found.push(...await inPauses(core, pauses, subject.term), await inHeartbeats(core, subject.term));
  }
  return {
    remaining: Object.keys(KINDS).flatMap((kind) => found.filter((one) => one.kind === kind && one.count > 0)),
    hasOtherPauses: pauses.records.some(({ target }) => target && !subject?.term.isIn(target.name)),
  };
}

async function inEvents(
  { storage }: Pick<Core, "storage">,
  { by, term }: Subject,
  covered: Covered,
  signal: AbortSignal | undefined,
): Promise<Remainder[]> {
  const search = storage.queries(searchQueries);
  const kindById = new Map<string, RemainderKind>();
  for await (const { eventId, values } of search.events(term, signal)) {
    if (values[by] === term.value) kindById.set(eventId, "newEvents");
    else if (values.key) kindById.set(eventId, "key");
    else if (values.actor || values.actor_label) kindById.set(eventId, "actor");
    else kindById.set(eventId, values.correlation_id ? "correlationId" : "text");
  }
  for await (const { eventId, values } of search.deliveries(term, signal)) {
    if ((kindById.get(eventId) ?? "text") === "text") kindById.set(eventId, values.target ? "target" : "text");
  }
  const idsByKind = Map.groupBy([...kindById.keys()].filter((id) => !covered.hasEvent(id)), (id) => kindById.get(id)!);
  return [...idsByKind].map(([kind, ids]) => remainderOf(kind, ids.length, ids));
}

/** @param listedIds events that are reported already. Erasing one erases its messages too. */
async function inMessages(
  { storage }: Pick<Core, "storage">,
  { by, term }: Subject,
  covered: Covered,
  listedIds: ReadonlySet<string>,
  signal: AbortSignal | undefined,
): Promise<Remainder[]> {
  const search = storage.queries(searchQueries);
  // Message ids by row, so that a dead message counts once although it is in two tables.
  const [matching, others, withId] = [new Map<string, string>(), new Map<string, string>(), new Map<string, string>()];
  const matches = (key: string | undefined): boolean => by === "key" && key === term.value;
  for await (const { consumer, messageId, values: { message_id, ...content } } of search.messages(term, signal)) {
    const row = JSON.stringify([consumer, messageId]);
    if (message_id) withId.set(row, messageId);
    if (covered.hasMessage(consumer, messageId) || Object.keys(content).length === 0) continue;
    if (matches(content.key)) matching.set(row, messageId);
    else if (!listedIds.has(messageId)) others.set(row, messageId);
  }
  // An erasure by id reaches messages, but not ranks.
  const erasableIds = [...others.values()].filter(isEventId);
  for await (const { consumer, messageId, values } of search.ranks(term, signal)) {
    const row = JSON.stringify(["rank", consumer, messageId]);
    if (!matches(values.key)) others.set(row, messageId);
    else if (!covered.hasRank(consumer)) matching.set(row, messageId);
  }
  return [
    remainderOf("newMessages", matching.size, [], [...matching.values()]),
    remainderOf("messages", others.size, erasableIds, [...others.values()]),
    remainderOf("messageIds", withId.size, [], [...withId.values()]),
  ];
}

async function inPauses(
  core: Pick<Core, "storage" | "clock">,
  { records, nowMs }: PauseSnapshot,
  term: SearchTerm,
): Promise<Remainder[]> {
  const holding = records.filter(({ target, reason, actor }) =>
    [target?.name, reason, actor].some((text) => term.isIn(text))
  );
  const active = holding.filter((record) => isActive(record, nowMs) && term.isIn(record.target?.name));
  const targets = (active.length === 0 ? [] : await pausedTargets(core))
    .filter(({ receiverKey, name }) =>
      active.some(({ target }) => target!.receiverKey === receiverKey && target!.name === name)
    )
    .map(({ receiverKey, rowId }) => ({ receiver: receiverKey, target: withReference(REDACTED, "target", rowId) }));
  return [
    { ...remainderOf("pausedTargets", active.length), targets },
    remainderOf("pauses", holding.length - active.length),
  ];
}

async function inHeartbeats({ storage, clock }: Pick<Core, "storage" | "clock">, term: SearchTerm): Promise<Remainder> {
  const holding = (await storage.queries(heartbeatQueries).read(clock.now()) ?? []).filter(({ report }) => {
    const { heldTargets = [], waits = [] }: Partial<RelayReport> = JSON.parse(report);
    return [...heldTargets, ...waits].some(({ target }) => term.isIn(target));
  });
  return remainderOf("heartbeats", holding.length);
}

function sortedSet(ids: readonly string[]): string[] {
  return [...new Set(ids)].sort();
}
