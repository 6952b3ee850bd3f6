import assert from "node:assert/strict";
import { resolve } from "node:path";
import { it } from "node:test";
import { differ, placeOf } from "../../../src/cli/database_place.ts";

const areDifferent = ([one, other]: readonly string[]) => differ(placeOf(one!)!, placeOf(other!)!);

it("spellings of one database do not differ", () => {
  const pairs = [
    ["postgresql://ann:p%40ss@DB/shop?sslmode=require", "postgres://ann@db:5432/shop"],
    ["postgres://ann:p@ss@db/shop", "postgres://db:5432/shop"],
    ["postgres://127.0.0.1/my%20shop", "postgres://localhost:5432/my shop"],
    ["postgres:///shop?host=/run/postgresql", "postgres://ann@/run/postgresql/.s.PGSQL.5432/shop"],
    ["postgres://db/other?dbname=shop", "postgres://db:5432/shop"],
    ["postgres://one,two/shop", "postgres://one:5432,two:5432/shop"],
    ["postgres://ann@db", "postgres://ann@db:5432/ann"],
    ["mysql2://ann:secret@db/shop", "mysql://db:3306/shop"],
    ["libsql://shop.example?authToken=secret", "https://shop.example"],
    ["file:./shop.db?mode=rw", resolve("shop.db")],
    ["file::memory:", ":memory:"],
  ];
  assert.deepEqual(pairs.filter(areDifferent), []);
});

it("another kind, host, port, name or file differs", () => {
  const pairs = [
    ["postgres://db/shop", "mysql://db:3306/shop"],
    ["postgres://prod/shop", "postgres://localhost:5432/shop"],
    ["postgres://db:5433/shop", "postgres://db:5432/shop"],
    ["postgres://db/prod", "postgres://db:5432/dev"],
    ["postgres:///prod", "postgres://ann@/run/postgresql/.s.PGSQL.5432/dev"],
    ["libsql://prod.example", resolve("dev.db")],
    ["file:prod.db", resolve("dev.db")],
    ["file:prod.db", ":memory:"],
  ];
  assert.deepEqual(pairs.filter(areDifferent), pairs);
});

it("a label names no place", () => {
  for (const label of ["", "the URL of its client", "orders (primary)"]) assert.equal(placeOf(label), undefined);
});
