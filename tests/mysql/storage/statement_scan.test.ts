import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { boundaryIn, implicitCommitIn, maySetSavepoint } from "../../../src/storage/connection/boundaries.ts";

describe("scanning MySQL statements", () => {
  it("finds the commands that begin or end a transaction", () => {
    const found = {
      "START TRANSACTION WITH CONSISTENT SNAPSHOT": "START TRANSACTION",
      "# done\ncommit and no chain": "commit",
      "ROLLBACK WORK RELEASE": "ROLLBACK",
      "select 'it\\'s'; commit": "commit",
      "rollback to savepoint a": undefined,
      "insert into notes values ('a\\'; commit; ')": undefined,
      'insert into notes values ("; commit")': undefined,
      "select 1 as `a;\ncommit`": undefined,
    };
    for (const [text, command] of Object.entries(found)) assert.equal(boundaryIn(text, "mysql"), command, text);
  });

  it("finds the statements that may set a savepoint", () => {
    const found = {
      "do 0; SAVEPOINT a": true,
      "# retry\nsavepoint`a`": true,
      "/*!50000savepoint a*/": true,
      "call begin_attempt()": true,
      "execute prepared": true,
      "insert into notes values ('a\\'; savepoint a')": false,
      "select `call`, savepoint from a": false,
    };
    for (const [text, expected] of Object.entries(found)) assert.equal(maySetSavepoint(text, "mysql"), expected, text);
  });

  it("finds the commands that commit implicitly", () => {
    const found = {
      "-- setup\nCREATE TABLE a (id int)": "CREATE TABLE",
      "/*!40000 ALTER TABLE a DISABLE KEYS */": "ALTER",
      "select 1; truncate a": "truncate",
      "lock tables a write": "lock tables",
      "select 1; begin": "begin",
      "create procedure a() begin select 1; end": "create procedure",
      "drop table a; rollback": "drop table",
      "rollback; drop table a; begin": undefined,
      "create  temporary table a (id int)": undefined,
      "drop temporary table a": undefined,
      "select truncate(1.5, 0) from a lock in share mode": undefined,
      "insert into notes values ('; drop table a')": undefined,
    };
    for (const [text, command] of Object.entries(found)) assert.equal(implicitCommitIn(text), command, text);
  });
});
