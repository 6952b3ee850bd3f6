import type { SchemaResult, StandardSchema } from "./schema.ts";
import { guardZodPromises } from "./zod_promises.ts";

/** Validates a value. Returns a promise only if the schema is asynchronous, or one of Zod's callbacks throws. */
export function validate(
  schema: StandardSchema,
  value: unknown,
): SchemaResult<unknown> | Promise<SchemaResult<unknown>> {
  const standard = schema["~standard"];
  if (standard.vendor === "zod") return guardZodPromises(schema, () => standard.validate(value));
  return standard.validate(value);
}
