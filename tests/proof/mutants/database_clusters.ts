import { type Mutant, mutantsOf } from "./mutant.ts";

const POSTGRES_JS = "src/storage/postgres/drivers/postgresjs";
const WARNING = "tests/postgres/storage/read_write_warning.test.ts";
const SILENT_HOST = "tests/postgres/storage/silent_host.test.ts";

/** What leads a URL with several hosts to the primary. */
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
      "gets one warning",
    ],
  ]),
  ...mutantsOf(`${POSTGRES_JS}/read_write_warning.ts`, WARNING, [
    ["read-write: postgres.js 4.4 gets no warning", " || isAtLeastVersion44(transaction)", "", "gets no warning"],
    ["read-write: one host gets no warning", " || host.length < 2", "", "for one host"],
  ]),
  ...mutantsOf(`${POSTGRES_JS}/version3/mod.ts`, SILENT_HOST, [
    ["silent host: postgres.js 3 records a timeout", "  wrapClient: recordingSilentHosts,\n", "", "gets past"],
  ]),
  ...mutantsOf(`${POSTGRES_JS}/version3/silent_hosts.ts`, SILENT_HOST, [
    ["silent host: postgres.js 3 records a shutdown", "codeOf(error) === CANNOT_CONNECT_NOW", "false", "shutting down"],
  ]),
  ...mutantsOf("src/storage/postgres/connection/url_source.ts", SILENT_HOST, [
    [
      "silent host: the order stays without a required role",
      "this.#config.options.target_session_attrs && silentHostsLast",
      "silentHostsLast",
      "keeps the order",
    ],
  ]),
];
