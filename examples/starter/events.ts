import { event } from "@owed/outbox";

export const OrderPlaced = event<{ id: number; email: string; cents: number }>("orders.placed");
