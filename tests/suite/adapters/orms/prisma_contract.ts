/** Prisma 8's equivalent of `schema.prisma`. */
import { defineContract, postgres15, postgresDriver } from "@prisma/orm-postgres/contract-builder";

const requiredCapabilities = [...postgres15, ...postgresDriver] as const;

export const contract = defineContract({ requiredCapabilities }, ({ field, model, type }) => ({
  models: {
    Order: model("Order", { fields: { id: field.column(type.Int()).id() } }).sql({ table: "orders" }),
    Invoice: model("Invoice", { fields: { id: field.column(type.Int()).id() } }).sql({ table: "invoices" }),
  },
}));
