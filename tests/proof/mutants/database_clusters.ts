import { type Mutant, mutantsOf } from "./mutant.ts";

const POSTGRES_JS = "src/storage/postgres/drivers/postgresjs";
const WARNING = "tests/postgres/storage/read_write_warning.test.ts";

/** What keeps a URL with several hosts off the standbys. */
export const databaseClusterMutants: readonly Mutant[] = [
  ...mutantsOf(`${POSTGRES_JS}/transaction.ts`, WARNING, [
    [
      "read-write: a driver that accepts standbys gets a warning",
      "    warnIfStandbysAccepted(sql.options, handle);\n",
      "",
      "gets one warning",
    ],
  ]),
  ...mutantsOf(`${POSTGRES_JS}/versions.ts`, WARNING, [
    [
      "read-write: postgres.js 4.3 is told from 4.4",
      'typeof (transaction as { readonly cancel?: unknown }).cancel === "function"',
      "isVersion4(transaction)",
      "on postgres.js 4.3",
    ],
  ]),
  ...mutantsOf(`${POSTGRES_JS}/read_write_warning.ts`, WARNING, [
    ["read-write: postgres.js 4.4 gets no warning", " || isAtLeastVersion44(transaction)", "", "gets no warning"],
    ["read-write: one host gets no warning", " || host.length < 2", "", "for one host"],
  ]),
];
