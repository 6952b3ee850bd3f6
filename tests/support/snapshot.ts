import postgres from "postgres3";

/** Holds a transaction open whose snapshot keeps vacuum from removing any row that is deleted from now on. */
export async function holdSnapshot(url: string): Promise<AsyncDisposable> {
  const sql = postgres(url, { max: 1, onnotice: () => {} });
  const connection = await sql.reserve();
  await connection`begin isolation level repeatable read`;
  await connection`select count(*) from pg_class`;
  return {
    async [Symbol.asyncDispose]() {
      await connection`rollback`;
      connection.release();
      await sql.end();
    },
  };
}
