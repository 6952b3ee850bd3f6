import { type Mutant, mutantsOf } from "./mutant.ts";

const MODEL = "tests/proof/model.test.ts";

/**
 * Wrong results that the model and the property tests must report. Other tests detect most of them too; these show that
 * a generated case which fails still fails its test. Each file with a property has one, here or in `catalogue.ts`.
 */
export const propertyMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/statements/settle.ts", MODEL, [
    [
      "the model counts attempts on Postgres",
      "attempts = delivery.attempts + outcome.added_attempts",
      "attempts = delivery.attempts",
      "for random sequences",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/fragments/leases.ts", MODEL, [
    [
      "the model respects leases on SQLite",
      "is null or ${row}.leased_until <= ${now})`",
      "is null or true)`",
      "for random sequences",
    ],
  ]),
  ...mutantsOf("src/cli/arguments.ts", "tests/core/cli/any_arguments.test.ts", [
    ["any usage error points to the help", "; see ${page} --help`", "`", "any command line"],
  ]),
  ...mutantsOf("src/messaging/uri_reference.ts", "tests/core/consuming/decoding.test.ts", [
    ["any text makes a valid source", 'encode(pathAndQuery, ":@/?")', "pathAndQuery", "is valid for any text"],
  ]),
  ...mutantsOf("src/declaration/codec.ts", "tests/core/declaration/codec.test.ts", [
    ["any decoded JSON is frozen", "return Object.freeze(value);", "return value;", "frozen copy of any JSON"],
  ]),
  ...mutantsOf("src/declaration/payload.ts", "tests/core/declaration/payload.test.ts", [
    ["any payload may reach the size limit", "bytes > limits.maxBytes", "bytes >= limits.maxBytes", "may share values"],
    ["any path names its array index", "`${path}[${key}]`", "path", "path of a nested invalid value"],
    [
      "any payload is stored whole",
      "  return text;",
      '  return text.replaceAll("__proto__", "");',
      "any payload round-trips",
      "tests/core/outbox/virtual_time.test.ts",
    ],
  ]),
  ...mutantsOf("src/http/health_app.ts", "tests/core/http/any_request.test.ts", [
    [
      "any request to deliver needs the token",
      '!hasBearerToken(c.req.header("authorization"), token)',
      "false",
      "no request",
    ],
  ]),
  ...mutantsOf("src/retry/backoff.ts", "tests/core/retry/backoff.test.ts", [
    [
      "any backoff has jitter",
      "ceilingMs(backoff, attempt) * random",
      "ceilingMs(backoff, attempt)",
      "picks a random delay",
    ],
  ]),
  ...mutantsOf("src/retry/decide_settlement.ts", "tests/core/retry/decide_settlement.test.ts", [
    ["any deferral waits as long as requested", "minMs * (1 + random)", "minMs * random", "one to two times"],
  ]),
  ...mutantsOf("src/retry/error_text.ts", "tests/core/retry/error_text.test.ts", [
    [
      "any thrown value has a text",
      "`${errorClass(error)}: ${String(error)}`",
      "error as string",
      "whatever was thrown",
    ],
  ]),
  ...mutantsOf("src/util/duration.ts", "tests/core/util/duration.test.ts", [
    ["any duration adds its units", "total += amount", "total = amount", "adds up whatever"],
  ]),
  ...mutantsOf("src/util/instant.ts", "tests/core/util/instant.test.ts", [
    [
      "any Date keeps its sign",
      "BigInt(Math.trunc(milliseconds))",
      "BigInt(Math.abs(milliseconds))",
      "accepts any Date",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/identifiers.ts", "tests/postgres/storage/any_schema.test.ts", [
    ["any schema name is quoted", '`"${name.replaceAll(\'"\', \'""\')}"`', "name", "any schema name"],
  ]),
  ...mutantsOf("src/operations/summaries/errors.ts", "tests/core/dashboard/libsql.test.ts", [
    [
      "the dashboard counts any failures exactly",
      "return entries.reduce((sum, { count }) => sum + count, 0);",
      "return entries.length;",
      "agree with plain SQL",
    ],
  ]),
];
