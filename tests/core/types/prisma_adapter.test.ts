import assert from "node:assert/strict";
import { it } from "node:test";
import { prismaAdapter, type PrismaDatabase } from "../../../src/adapters/mod.ts";

it("Parameters of prismaAdapter gives Prisma 7's client", () => {
  const wrap = (...[prisma, pool]: Parameters<typeof prismaAdapter>) =>
    prismaAdapter(prisma satisfies PrismaDatabase<unknown>, pool);
  const pool = { connect() {}, query() {} };
  assert.equal(wrap({ $transaction: (work) => work({}) }, pool).name, "Prisma");
});
