/**
 * Passes a list of records to a statement as one JSON parameter, so that one short statement serves any number of them.
 *
 * Each record is sent as an array, because SQLite parses arrays faster than objects. A shape names the array's
 * positions, both for the code that writes them and for the SQL that reads them.
 */
import * as parameter from "./parameter.ts";

/** A field's value. A `bigint` becomes an exact JSON integer, even above 2^53. SQL reads a boolean as 1 or 0. */
type FieldValue = string | number | bigint | boolean | null | readonly bigint[];

/** The type of a parameter that takes a list of `Item`s. */
export interface Shape<Item, Field extends string> extends parameter.Type<readonly Item[]> {
  /** The SQL of each field of one record, such as `listed.value` in `from json_each(...) listed`. */
  readonly fieldsOf: (record: string) => Readonly<Record<Field, string>>;
}

/**
 * Defines a shape by how to get each field from an item. It takes two calls, so that the field names are inferred.
 *
 * @example
 * ```text
 * const USERS = shapeOf<User>()({ id: (user) => user.id, name: (user) => user.name });
 * USERS.encode([{ id: 7, name: "Ada" }]); // [[7,"Ada"]]
 * USERS.fieldsOf("listed.value").name; // listed.value ->> 1
 * ```
 */
export function shapeOf<Item>(): <Field extends string>(
  fields: Record<Field, (item: Item) => FieldValue>,
) => Shape<Item, Field> {
  return <Field extends string>(fields: Record<Field, (item: Item) => FieldValue>) => {
    const getters = Object.values<(item: Item) => FieldValue>(fields);
    const recordOf = (item: Item): string => {
      const values = getters.map((get) => get(item));
      // SQL reads a missing position as null, so trailing nulls need not be sent.
      while (values.at(-1) === null) values.pop();
      return `[${values.map(toJson).join(",")}]`;
    };
    return {
      ...parameter.encodedBy((items: readonly Item[]) => `[${items.map(recordOf).join(",")}]`),
      fieldsOf: (record) =>
        Object.fromEntries(
          Object.keys(fields).map((field, position) => [field, `${record} ->> ${position}`]),
        ) as Record<Field, string>,
    };
  };
}

function toJson(value: FieldValue): string {
  if (typeof value === "string") return JSON.stringify(value);
  return Array.isArray(value) ? `[${value.join(",")}]` : String(value);
}
