import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { createPool } from "mysql2/promise";
import postgres from "postgres3";
import { libsqlStorage } from "@owed/outbox/libsql";
import { mysqlStorage } from "@owed/outbox/mysql";
import { postgresStorage } from "@owed/outbox/postgres";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** Version, name and SHA-256 of the SQL. Append a line to pin a new migration; never change a line. */
const PINNED = {
  postgres: [
    "1 tables 03b913448189435cb985e5080ad9945b1945032ad6533cf571fc7957de076b37",
    "2 ordered 0f039ed8447b4bd2d9445967b7b949ed6576a68d5eee5edfdf4dd7f1cc31428d",
    "3 replica_identity f44af083ad804e5bb6bc0cc0c18d684f1c55c26a613cf2263d0f4da1ff1dd6b9",
    "4 receiver_limits dc29e36fca82a96fba21fa9994dca7e39251f520926763cba6f2d693c126b74f",
    "5 attempt_history f727796d2469e9929c8acbcf34f5b069832149ff07e0213a22e8cd6c2e3bbf9a",
    "6 pauses 71628562b33c088f0140af5e23300afb186685eea7129552775c933d751350f1",
    "7 inbox_prune 57830dedf696e7cf406a5527ec120fffc4d598f6d16a48503a81031a66facabb",
    "8 target_limits 3f69f246b761cb0158c30613c20b9a842baa41ae617a39c5de59aaf54a0b36a1",
    "9 target_indexes 179f1bee5a73168865514e49bbcc697e05dd4afdfe201385d7702f7a9824f105",
    "10 heartbeats fd39f108c8a414617354ddc1915797a8851a6e0e9ce2460b64b1f44c158e1d62",
    "11 fire_function a137414f948936b85a57eb66704070523973969abd77b86e208632878287aa97",
    "12 declarations fdb92b7173da5bf60ab528c1f973077c26204d26410df8895d439f20431275bd",
    "13 safe_defaults 67d4b52270c907b746fcd4d5e545ac22a2c0cb8b49887a0895a0b6bf0feaa331",
    "14 message_order cb1f0a3dbe5d0c728a09ed7663a24319d2ba29c5712fe6b6505a8dc84be5e02b",
    "15 durable_duplicates 9a895d994599141a20f9b643f44f1f336bb04c511f14125037d73d0b76546672",
  ],
  mysql: [
    "1 tables d21739cda0b0c0c88283cf30627dcdf5e3173b92ad5fea0a77df1230ef6382c5",
    "2 declarations 1d20e86fc3e7ec6670bcc486a41a21177e80f42818dfb48d5cd159af1f53cac2",
    "3 safe_defaults 848a5fe61a6f4efe4dd78610a628ea01f3a0646e6a80c2b0be00e3cde33019b2",
    "4 message_order 7ee54024d0258a23da7ae3298ed99d7a1f4d83805d94b657c48895f5af48a4a4",
  ],
  libsql: [
    "1 tables 676fe7784fdf1bdbb186b55fcc2d438dd9a4368541ba2d477a7ffed2f06651c7",
    "2 ordered 3711ee381bc3f791cda232cf9c7487e7bc8589125888c8b5a263d044d8936386",
    "3 receiver_limits 1482d11afa81ca84a211bba4f403a2c935a14d2bbae664360c881d7921554587",
    "4 attempt_history fad87218f9a3f20aca701796a7a8d8cff47b327707011246534f562432410ea7",
    "5 pauses 9490da6bb5ac9d20a4d7e9036a649ffab5a011a2f4eb19d08728383031010505",
    "6 inbox_prune 9fb3d5020465401cf6fbf471c773858b67fde543173d019563a8b16f443c6a55",
    "7 targets 44d967b89797ff32e0ff25bf61e373c83462fec8d8304f1743d590659ebd1f69",
    "8 heartbeats b7cc9ce1cca242fca671b3fa2a149ac097e6070799c8f5c396ff0a4e88d24d06",
    "9 latency_index e80d8fa832c19df9162571c954dbce32dab2fc8a5d13c101cdb413e172c84f2c",
    "10 declarations 828672cea60283d66eb719feac08e59000900e9e3a56d9d45a2c8074cbae2238",
    "11 safe_defaults 25144b5fad5eb216a9f4914e4e94b755b70a08f9aec6887d4b35e7e78f6cf454",
    "12 message_order 6d1affaf577982a5a4fd2493a6d28e790871afea14824b995fdd2127ae6074e4",
  ],
};

// No client connects: listing migrations runs no query.
const storages = {
  postgres: postgresStorage(postgres()),
  mysql: mysqlStorage((options) => createPool(options)),
  libsql: libsqlStorage(() => createClient({ url: ":memory:" })),
};

describe("pinned migrations", () => {
  for (const backend of ["postgres", "mysql", "libsql"] as const) {
    it(`keep their text on ${backend}`, () => {
      const pinned = PINNED[backend];
      const current = backendOf<unknown>(storages[backend]).migrations.map(({ version, name, sql }) =>
        `${version} ${name} ${createHash("sha256").update(sql).digest("hex")}`
      );
      for (const line of current.slice(pinned.length)) console.log(`Add to PINNED.${backend}: "${line}",`);
      pinned.forEach((line, index) =>
        assert.equal(
          current[index],
          line,
          `Migration ${
            index + 1
          } changed, so existing databases would be rejected. Restore it, comments included, and add a new one.`,
        )
      );
    });
  }
});
