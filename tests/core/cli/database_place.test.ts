import assert from "node:assert/strict";
import { resolve } from "node:path";
import { it } from "node:test";
import { pathOf } from "../../../src/cli/database_place.ts";

it("finds the path of a file URL, and of no other database", () => {
  for (const url of ["file:my shop.db", "file:./my%20shop.db?mode=rw", `file://localhost${resolve("my shop.db")}`]) {
    assert.equal(pathOf(url), resolve("my shop.db"), url);
  }
  for (const url of [":memory:", "file::memory:", "libsql://shop.example"]) assert.equal(pathOf(url), undefined, url);
});
