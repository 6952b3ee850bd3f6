import { decodePayload, markForeignNumbers, storedPayload } from "../declaration/stored_payload.ts";
import type { AnyEventDefinition, EventDefinition } from "../declaration/event.ts";
import { redact } from "../declaration/redact.ts";
import { rejectUnknownOptions, requireInteger } from "../util/validation.ts";
import type { Outbox } from "../core.ts";
import type { Tx } from "../declaration/context.ts";
import { deliveryTarget } from "../firing/target.ts";
import type { EventRecord } from "../storage/contract/records.ts";
import { matches, type PartOf } from "./matches.ts";

/** Options of {@linkcode assertFired}. */
export interface AssertFiredOptions<Output = unknown> {
  /** The exact number of matching events. Default: at least one. */
  readonly times?: number;
  /**
   * Counts only events whose decoded payload contains these values. Objects may have extra properties; arrays must have
   * the same length.
   */
  readonly payload?: PartOf<Output>;
  /** If already aborted, the call rejects with its reason without querying. */
  readonly signal?: AbortSignal;
}

const MAX_PAYLOADS_SHOWN = 10;
const MAX_PAYLOAD_LENGTH = 300;

/**
 * Asserts that an event was fired and committed. It reads stored events with the relay's decoder, so it also verifies
 * that receivers can decode them. The failure message lists what was fired, with private paths redacted.
 *
 * @param outbox an outbox, or one of its transactions, whose uncommitted events then count too
 * @returns the matching decoded payloads, in firing order
 * @throws {Error} named AssertionError, saying what was fired instead
 * @throws {TypeError | RangeError} for an event that this outbox does not declare, or an invalid option
 *
 * @example After a function that fires
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox, event, fire } from "@owed/outbox";
 * import { assertFired } from "@owed/outbox/testing";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const OrderPlaced = event<{ orderId: number; total: string }>("orders.placed");
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [], events: [OrderPlaced] });
 * await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 1, total: "49.00" })));
 * const [order] = await assertFired(outbox, OrderPlaced, { times: 1, payload: { orderId: 1 } });
 * console.log(order?.total); // 49.00
 * ```
 */
export function assertFired<Input, Output>(
  outbox: Outbox | Tx,
  event: EventDefinition<Input, Output>,
  options?: AssertFiredOptions<Output>,
): Promise<Output[]>;
/** The same for an outbox. `Parameters` reads this last signature. */
export function assertFired<Input, Output>(
  outbox: Outbox,
  event: EventDefinition<Input, Output>,
  options?: AssertFiredOptions<Output>,
): Promise<Output[]>;
export async function assertFired<Input, Output>(
  outbox: Outbox | Tx,
  event: EventDefinition<Input, Output>,
  options: AssertFiredOptions<Output> = {},
): Promise<Output[]> {
  const { core, within } = deliveryTarget(outbox, "assert what was fired");
  if (core.registry.events.get(event?.name) !== event as unknown) {
    throw new TypeError(`Cannot assert that "${event?.name}" was fired: this outbox does not declare it`);
  }
  rejectUnknownOptions(options, ["times", "payload", "signal"], "assert what was fired");
  const { times, payload, signal } = options;
  if (times !== undefined) requireInteger(times, 0, Number.MAX_SAFE_INTEGER, "the option times");
  signal?.throwIfAborted();
  const records = (await core.storage.findEvents({ name: event.name }, within?.storageTx))
    .map((record) => ({ ...record, payload: markForeignNumbers(record.payload) }));
  const fired: Output[] = [];
  for (const record of records) fired.push(await decoded(event, record) as Output);
  const counted = "payload" in options ? fired.filter((one) => matches(one, payload)) : fired;
  if (times === undefined ? counted.length > 0 : counted.length === times) return counted;

  const like = "payload" in options ? ` with a payload like ${formatPayload(event, payload)}` : "";
  const expected = times === undefined ? "at least once" : `${times} times`;
  throw assertionError(
    `Expected "${event.name}"${like} to be fired ${expected}, it was fired ${counted.length} times; ` +
      describeFired(await core.storage.findEvents({}, within?.storageTx), event, records),
  );
}

async function decoded(event: AnyEventDefinition, { id, payload, version }: EventRecord): Promise<unknown> {
  try {
    return await decodePayload(event, payload, version);
  } catch (cause) {
    throw assertionError(`Event ${id} of "${event.name}" cannot be decoded: ${(cause as Error).message}`, cause);
  }
}

/** Describes the stored events for a failure message: counts by name, and this event's payloads. */
function describeFired(
  all: readonly EventRecord[],
  event: AnyEventDefinition,
  records: readonly EventRecord[],
): string {
  const byName = new Map<string, number>();
  for (const { name } of all) byName.set(name, (byName.get(name) ?? 0) + 1);
  if (byName.size === 0) return "nothing was fired at all";
  const payloads = records.slice(0, MAX_PAYLOADS_SHOWN)
    .map(({ payload, version }) => `\n  ${formatPayload(event, storedPayload(event, payload, version))}`);
  if (records.length > MAX_PAYLOADS_SHOWN) payloads.push(`\n  and ${records.length - MAX_PAYLOADS_SHOWN} more`);
  return `fired events: ${[...byName].map(([name, count]) => `"${name}" (${count})`).join(", ")}` +
    (payloads.length === 0 ? "" : `; "${event.name}" was fired with:${payloads.join("")}`);
}

function formatPayload(event: AnyEventDefinition, payload: unknown): string {
  const text = JSON.stringify(redact(event, payload), (_, value) => typeof value === "bigint" ? `${value}n` : value);
  return text === undefined || text.length <= MAX_PAYLOAD_LENGTH
    ? String(text)
    : `${text.slice(0, MAX_PAYLOAD_LENGTH)}...`;
}

function assertionError(message: string, cause?: unknown): Error {
  const error = new Error(message, cause === undefined ? undefined : { cause });
  error.name = "AssertionError";
  return error;
}
