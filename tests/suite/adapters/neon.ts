import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { drizzleAdapter, prismaAdapter } from "../../../src/adapters/mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { postgresUrls } from "../../support/databases.ts";
import { ormsFolder } from "./fixture.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** What is particular to Neon's driver. Its pool also runs the adapters' contract. */
export function neonDriver(): void {
  describe("Neon's driver", () => {
    const { url } = postgresUrls().at(-1)!;

    it("names the remedy for the HTTP client", async () => {
      const { neon, drizzleOverHttp } = await import(`${ormsFolder}neon.ts`);
      const client = neon(url);
      assert.throws(() => postgresStorage(client), /Neon's HTTP client.*URL, or a Pool/);
      assert.throws(() => postgresStorage(() => client), /Neon's HTTP client.*URL, or a Pool/);
      assert.throws(() => drizzleAdapter(drizzleOverHttp({ client })), /use drizzle-orm\/neon-serverless with a Pool/);
    });

    it("names the remedy for Prisma's own Neon adapter, which has no pool to pass", () => {
      const prisma = { $transaction: () => Promise.resolve() };
      assert.throws(() => prismaAdapter(prisma, { connect() {} }), /use PrismaPg in place of PrismaNeon/);
    });

    it("reports no connection when the WebSocket cannot open", async () => {
      const { neonPool } = await import(`${ormsFolder}neon.ts`);
      const { pool, stopProxy } = neonPool(url);
      stopProxy();
      await assert.rejects(backendOf(postgresStorage(pool)).transaction(() => Promise.resolve()), {
        name: "DatabaseUnreachable",
      });
    });
  });
}
