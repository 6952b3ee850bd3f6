/** Runs one example of the ORM guide, then delivers its event. */
import { deliverPending } from "@owed/outbox";

const { outbox, placeOrder } = await import(new URL(`./generated/${process.argv[2]}.ts`, import.meta.url).href);
await placeOrder(1);
await deliverPending(outbox);
await outbox.close();
process.exit(0);
