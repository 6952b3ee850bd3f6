/** Runs the outbox's statements through Prisma 8, whose raw SQL takes a tagged template and declared columns. */
import { splitAtPlaceholders } from "../storage/connection/placeholders.ts";
import { QueryHandle } from "../storage/connection/query_handle.ts";

/** A client or transaction of Prisma 8. */
export interface Prisma8 {
  /** Whether the transaction has ended. A client does not have this member. */
  readonly invalidated?: boolean;
  readonly raw: { sql(fragments: readonly string[], ...values: unknown[]): RawSql };
  query(plan: Plan): PromiseLike<object[]>;
}

interface RawSql {
  returns(type: typeof TEXT): unknown;
  returnsRow(columns: Record<string, typeof TEXT>): { build(): Plan };
}

interface Plan {
  readonly meta: { readonly target: string };
}

/** Our statements cast each parameter, and select each column as text. */
const TEXT = { codecId: "pg/text@1", nullable: true } as const;

/** Whether a value is a client or transaction of Prisma 8, on any SQL database. */
export function isPrisma8(value: unknown): value is Prisma8 {
  return typeof value === "object" && value !== null && "orm" in value && "sql" in value && "enums" in value;
}

/** @throws {TypeError} if the client or transaction comes from Prisma's package for another database */
export function requirePrismaOnPostgres({ raw }: Partial<Prisma8>): void {
  // A transaction reveals its database only in the plans that it builds. This one is never run.
  if (raw !== undefined && raw.sql`select`.returnsRow({}).build().meta.target === "postgres") return;
  throw new TypeError(
    "Cannot use Prisma on this database: only @prisma/orm-postgres is supported; on SQLite and MySQL, write the " +
      "change with the client of outbox.transaction, or with Drizzle",
  );
}

/** Wraps a transaction for `Backend.join`. */
export function prisma8Handle(trx: Prisma8): QueryHandle {
  const rejectsAfterEnd = true;
  // Never false: an ended transaction may be nested in one that is still open.
  const isOpen = (): true | undefined => !trx.invalidated || undefined;
  return new QueryHandle(trx, (...statement) => trx.query(planOf(trx, ...statement)), rejectsAfterEnd, isOpen);
}

function planOf(
  { raw }: Prisma8,
  text: string,
  parameters: readonly (string | number | null)[],
  columnNames: readonly string[],
): Plan {
  // Prisma sends an expression's value once, however often the statement uses it. It cannot bind a bare null.
  const expressions = parameters.map((value) =>
    (value === null ? raw.sql`null` : raw.sql`${String(value)}`).returns(TEXT)
  );
  const { fragments, values } = splitAtPlaceholders(text, expressions);
  const template = Object.assign(fragments, { raw: fragments });
  return raw.sql(template, ...values).returnsRow(Object.fromEntries(columnNames.map((name) => [name, TEXT]))).build();
}
