import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { literal, quoted } from "../../../src/storage/postgres/identifiers.ts";
import * as parameter from "../../../src/storage/postgres/statements/parameter.ts";
import { statement } from "../../../src/storage/postgres/statements/statement.ts";
import { flag, instant, integer, json, largeText, nullable, text } from "../../../src/storage/sql/columns.ts";
import { optional, variants } from "../../../src/storage/sql/statement.ts";
import * as sqliteParameter from "../../../src/storage/sqlite/statements/parameter.ts";
import { statement as sqliteStatement } from "../../../src/storage/sqlite/statements/statement.ts";

describe("a statement with named parameters", () => {
  const example = statement({
    name: "example",
    parameters: { unused: parameter.text, key: optional(parameter.text), keyCount: parameter.integer },
    sql: ({ key, keyCount }) => `select ${keyCount}, ${key}, ${keyCount}`,
  });

  it("gives one position to each parameter that it uses", () => {
    assert.equal(example.text, "select $2::int, $1::text, $2::int");
    assert.deepEqual(example.bind({ keyCount: 3, key: "a", unused: "b" }), ["a", 3]);
  });

  it("does not compile without each argument, even one that may be null", () => {
    // @ts-expect-error: `key` is missing
    assert.deepEqual(example.bind({ keyCount: 3, unused: "b" }), [null, 3]);
  });

  it("drops comments and indentation, but not from quoted names and text", () => {
    const name = `a  "b" -- 'c'\n  $1 $& \\`;
    const { text } = statement({
      name: "example",
      parameters: { id: parameter.integer },
      sql: ({ id }) => `
        select ${literal(name)} -- The schema's name.
        from ${quoted(name)}.events
        where id = ${id}`,
    });
    assert.equal(text, `select ${literal(name)} from ${quoted(name)}.events where id = $1::int`);
  });

  it("is built once for each variant", () => {
    const limited = variants(({ depth }: { depth: number }) =>
      statement({ name: "example", sql: () => `select 1 limit ${depth}` })
    );
    assert.equal(limited({ depth: 1 }), limited({ depth: 1 }));
    assert.notEqual(limited({ depth: 1 }).name, limited({ depth: 2 }).name);
  });

  it("returns exact values under the names of its columns", async () => {
    const read = sqliteStatement({
      parameters: { at: sqliteParameter.timestamp, payload: sqliteParameter.text },
      sql: (_, columns) => `select ${columns}`,
      columns: ({ at, payload }) => ({
        at: instant(at),
        payload: largeText(payload),
        never: nullable(instant("null")),
        count: integer("2"),
        isTrue: flag("null"),
        id: text("7"),
        nested: json("json_object('a', 1)"),
      }),
    });
    const given = { at: 2n ** 53n + 1n, payload: '{"a": "\\""}' };
    const { sql, args } = read.bind(given);
    const client = createClient({ url: ":memory:" });
    try {
      const { rows } = await client.execute({ sql, args: [...args] });
      assert.deepEqual(read.decode(rows), [{
        ...given,
        never: null,
        count: 2,
        isTrue: false,
        id: "7",
        nested: { a: 1 },
      }]);
    } finally {
      client.close();
    }
  });
});
