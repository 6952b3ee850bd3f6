import { coreOf, type Outbox } from "../core.ts";
import { asyncapiOf, type DocumentInfo } from "../catalogue/asyncapi.ts";
import { type Catalogue, catalogueOf, type ConsumerSeen } from "../catalogue/catalogue.ts";
import { breakingChanges, requireCatalogue } from "../catalogue/compare.ts";
import { markdownOf } from "../catalogue/markdown.ts";
import type { BreakingChange } from "../catalogue/rules.ts";
import { uncheckedChanges } from "../catalogue/unchecked.ts";
import { compareStrings } from "../util/compare.ts";
import { escapeEachLine } from "../util/escape.ts";
import { dateOf } from "../util/instant.ts";
import { rejectUnknownOptions, show } from "../util/validation.ts";
import { monitorQueries } from "./monitor/queries.ts";

/** Markdown for reading, JSON for comparison, or AsyncAPI 3.0 for tools. */
export type CatalogueFormat = "markdown" | "json" | "asyncapi";

/** Options of {@linkcode renderCatalogue}. Title and version apply only to AsyncAPI. */
export interface RenderCatalogueOptions extends DocumentInfo {
  /** Consumers to include, from {@linkcode consumersSeen}. */
  readonly seen?: readonly ConsumerSeen[];
}

/**
 * Describes each declared event's payload and each receiver's policy. It does not query the database, resolve settings
 * or run application code, including functions that supply defaults.
 *
 * @throws {TypeError} if the value is not an outbox
 *
 * @example Inspect an event's receivers
 * ```ts
 * import { catalogue, createOutbox, event, receiver } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 * import { createClient } from "@libsql/client";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed", { version: 2 });
 * const reserve = receiver(OrderPlaced, "stock.reserve", () => {}, { maxAttempts: 10 });
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [reserve] });
 *
 * const [placed] = catalogue(outbox).events;
 * console.log(placed?.name, placed?.version, placed?.receivers[0]?.delivery?.maxAttempts); // orders.placed 2 10
 * ```
 */
export function catalogue(outbox: Outbox): Catalogue {
  return catalogueOf(coreOf(outbox, "list the catalogue").registry);
}

/**
 * Renders a catalogue as text ending in one newline. The output does not depend on import order.
 *
 * @throws {TypeError} for a format that is not known
 *
 * @example A page for the repository
 * ```ts
 * import { catalogue, type Outbox, renderCatalogue } from "@owed/outbox";
 *
 * export function pageOf(outbox: Outbox): string {
 *   return renderCatalogue(catalogue(outbox), "markdown");
 * }
 * ```
 */
export function renderCatalogue(
  catalogue: Catalogue,
  format: CatalogueFormat,
  options: RenderCatalogueOptions = {},
): string {
  rejectUnknownOptions(options, ["title", "version", "seen"], "render the catalogue");
  const { seen } = options;
  switch (format) {
    case "markdown":
      return markdownOf(catalogue, seen);
    case "json":
      return jsonOf(seen === undefined ? catalogue : { ...catalogue, seen });
    case "asyncapi":
      return jsonOf(asyncapiOf(catalogue, options, seen));
  }
  const got = typeof format === "string" ? `"${format}"` : show(format);
  throw new TypeError(`Cannot render the catalogue: format must be "markdown", "json" or "asyncapi", got ${got}`);
}

function jsonOf(document: unknown): string {
  return `${escapeEachLine(JSON.stringify(document, null, 2))}\n`;
}

/** Options of {@linkcode compareCatalogues}. */
export interface CompareCataloguesOptions {
  /** Leaves out the events and changes that cannot be checked, although they may break. Default false. */
  readonly allowUnchecked?: boolean;
}

/**
 * Finds breaking changes, each with the violated rule and a safe alternative.
 *
 * - Adding an event or an optional field passes. So does relaxing a limit, but deploy the event's readers first.
 * - A new enum value or a further type, such as `null`, needs a higher version.
 * - A new required field or a narrower type also needs an `upgrade`, if a receiver reads the stored events.
 * - Removing or renaming a field of a published event also needs `alsoAs`, to keep publishing the old version.
 * - An event without a JSON Schema, or a change that may or may not break, has the rule `"cannot be checked"`.
 *
 * It cannot see a change of meaning, custom checks or what an `upgrade` does.
 *
 * It also misses transforms, `z.coerce`, `.catch()`, a regular expression's flags and the options of `z.url()`.
 * Receivers are not compared.
 *
 * @param before the earlier catalogue, or its parsed JSON
 * @param after the current catalogue, or its parsed JSON
 * @returns the breaking changes in the order of events, then what cannot be checked; empty when the check passes
 * @throws {TypeError} if either of the first two arguments is not a catalogue
 *
 * @example Report breaking changes
 * ```ts
 * import { type Catalogue, compareCatalogues } from "@owed/outbox";
 *
 * export function report(before: Catalogue, after: Catalogue): void {
 *   for (const { event, path, what, instead } of compareCatalogues(before, after)) {
 *     console.error(`${event} ${path}: ${what}; ${instead}`);
 *   }
 * }
 * ```
 */
export function compareCatalogues(
  before: Catalogue,
  after: Catalogue,
  options: CompareCataloguesOptions = {},
): BreakingChange[] {
  rejectUnknownOptions(options, ["allowUnchecked"], "compare catalogues");
  const broken = breakingChanges(requireCatalogue(before, "first"), requireCatalogue(after, "second"));
  return options.allowUnchecked === true ? broken : [...broken, ...uncheckedChanges(before, after)];
}

/** Options of {@linkcode consumersSeen}. */
export interface ConsumersSeenOptions {
  /** If already aborted, the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/**
 * Lists the topic versions that consumers have announced, at startup and periodically. Each consumer announces the
 * newest version it reads; its older entries remain, with an ageing `lastSeen`. A version can be retired once it has
 * gone unseen for longer than any consumer outage. Covers only inboxes in this database.
 *
 * @returns the entries, sorted by topic, version and consumer
 * @throws the database's error if a query fails
 *
 * @example Find consumers that still read version 1
 * ```ts
 * import { consumersSeen, type Outbox } from "@owed/outbox";
 *
 * export async function readersOfVersion1(outbox: Outbox): Promise<string[]> {
 *   const seen = await consumersSeen(outbox);
 *   return seen.filter(({ topic, version }) => topic === "order.placed" && version === 1)
 *     .map(({ consumer }) => consumer);
 * }
 * ```
 */
export async function consumersSeen(outbox: Outbox, options: ConsumersSeenOptions = {}): Promise<ConsumerSeen[]> {
  rejectUnknownOptions(options, ["signal"], "list consumers");
  const { storage } = coreOf(outbox, "list consumers");
  options.signal?.throwIfAborted();
  const seen = await storage.queries(monitorQueries).seenConsumers();
  return seen
    .map(({ consumer, topic, version, lastSeen }) => ({ topic, version, consumer, lastSeen: dateOf(lastSeen) }))
    .toSorted((a, b) =>
      compareStrings(a.topic, b.topic) || a.version - b.version || compareStrings(a.consumer, b.consumer)
    );
}
