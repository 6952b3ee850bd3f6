import process from "node:process";
import { createOutbox, event, receiver } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import postgres from "postgres";

export const OrderPlaced = event<{ orderId: number }>("orders.placed");
const receipt = receiver(OrderPlaced, "receipt", ({ orderId }) => console.log(`receipt for order ${orderId}`));

const storage = postgresStorage(process.env["DATABASE_URL"], { driver: postgres });
export const outbox = createOutbox({ storage, receivers: [receipt] });

// @ts-expect-error The installed declarations must not degrade to `any`.
OrderPlaced({ orderId: "7" });
