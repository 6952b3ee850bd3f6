import { EntitySchema } from "typeorm";

const columns = { id: { type: Number, primary: true } };
export const Order = new EntitySchema<{ id: number }>({ name: "orders", columns });
export const Invoice = new EntitySchema<{ id: number }>({ name: "invoices", columns });
