/** Runs one example of the ORM guide, then delivers its event. */
import { deliverPending } from "@owed/outbox";

const program = await import(new URL(`./generated/${process.argv[2]}.ts`, import.meta.url).href);
await program.placeOrder(1);
const outbox = await program.outbox;
await deliverPending(outbox);
await outbox.close();
process.exit(0);
