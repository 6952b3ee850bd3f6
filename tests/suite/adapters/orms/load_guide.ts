/** Places many orders at once with one example of the ORM guide, beside a relay, and waits for their deliveries. */
import { runRelay } from "@owed/outbox";
import { waitFor } from "../../../support/wait_for.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const [orm, count] = process.argv.slice(2);
const program = await import(new URL(`./generated/${orm}.ts`, import.meta.url).href);
const [outbox, placeOrder] = [await program.outbox, program.placeOrder];
const stop = new AbortController();
const ready = Promise.withResolvers<void>();
const relay = runRelay(outbox, { signal: stop.signal, onReady: () => ready.resolve() });
await ready.promise;

const orders = await Promise.allSettled(Array.from({ length: Number(count) }, (_, index) => placeOrder(index + 1)));
const placed = orders.filter(({ status }) => status === "fulfilled").length;
await waitFor(async () => {
  const deliveries: { status: string }[] = await backendOf(outbox.storage).findDeliveries({});
  return deliveries.filter(({ status }) => status === "succeeded").length >= placed;
}, { what: `${placed} successful deliveries` });
stop.abort();
await relay;
await outbox.close();
process.exit(0);
