import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import {
  boundaryIn,
  isPlainBegin,
  mayChangePrivileges,
  mayHaveSeveralResults,
  savepointCommandsIn,
  sqliteAccessOf,
  writeIn,
} from "../../../src/storage/connection/boundaries.ts";
import { queuedClient } from "../../../src/storage/sqlite/mod.ts";
import { temporaryFile } from "../../support/databases.ts";

function assertScans<R>(scan: (text: string) => R, expected: Record<string, R>): void {
  assert.deepEqual(Object.fromEntries(Object.keys(expected).map((text) => [text, scan(text)])), expected);
}

describe("scanning SQL with comments, strings and several statements", () => {
  for (const dialect of ["postgres", "sqlite", "mysql"] as const) {
    it(`finds the end of a transaction on ${dialect}`, () => {
      assertScans((text) => boundaryIn(text, dialect), {
        "-- it's done\ncommit": "commit",
        "select '--'; /* undo */ rollback": "rollback",
        "select '; commit' /* ; commit */": undefined,
        "/*!80000 commit */": dialect === "mysql" ? "commit" : undefined,
      });
    });

    it(`recognises a plain BEGIN on ${dialect}`, () => {
      assertScans((text) => isPlainBegin(text, dialect), {
        "/* route='/orders' */ BEGIN;": true,
        "start\ntransaction -- traced": true,
        "start transaction read only": false,
        "begin; delete from orders": false,
      });
    });
  }

  it("finds a write on Postgres", () => {
    assertScans(writeIn, {
      "-- audit\ninsert into notes values ('secret')": "insert into notes",
      "select 1; update notes set a = 1": "update notes",
      "with a as (select 'call me') delete from notes": "delete from notes",
      "select $body$; delete from notes$body$, e'\\'; truncate notes'": undefined,
      "with a as (select 1 for /* lock */ update) select from a": undefined,
    });
  });

  it("suspects a change of role on Postgres, also in a string", () => {
    assertScans(mayChangePrivileges, {
      "select 1; /* tenant */ set local role tenant": true,
      "select set_config('role', 'tenant', true)": true,
      "select * from roles": false,
    });
  });

  it("finds savepoints and their names on MySQL", () => {
    assertScans((text) => savepointCommandsIn(text).map(({ action, key }) => `${action} ${key}`), {
      "# retry\nSAVEPOINT`Größe`": ["set größe"],
      'do 0; savepoint /* first */ a; rollback work to savepoint "A" -- undo': ["set a", "rollback a"],
      "rollback to savepoint1": ["rollback savepoint1"],
      "select 'a\\'; savepoint a', `; savepoint b`; release savepoint c; rollback": [],
    });
    const keys = ["a", "`a b`", "`a;b`", "`a``b`"].map((name) => savepointCommandsIn(`savepoint ${name}`)[0]!.key);
    assert.equal(new Set(keys).size, 4);
  });

  it("expects several results from a procedure or a script on MySQL", () => {
    assertScans(mayHaveSeveralResults, {
      "# report\ncall totals()": true,
      "do 0; do 1": true,
      "select '; call totals()'; -- done": false,
    });
  });

  it("tells reads from writes on SQLite", () => {
    assertScans(sqliteAccessOf, {
      "/* insert */ select 1": "read",
      "with a as (select 'delete' as [update]) select * from a": "read",
      "with a as (select 1) insert into notes select * from a": "write",
      "-- select\ndelete from notes": "write",
      "select 1; delete from notes": "write",
      "; /* tidy */ vacuum": "standalone",
    });
  });

  it("lets a queued libSQL client read during a transaction, and makes its writes wait", async () => {
    await using file = temporaryFile();
    const client = queuedClient(createClient({ url: file.url }));
    try {
      await client.execute("create table notes (note)");
      const tx = await client.transaction("write");
      const writing = client.execute("-- select\ninsert into notes values ('second')");
      const { rows } = await client.execute("; /* insert */ select '; delete from notes' as note");
      assert.equal(rows[0]!.note, "; delete from notes");
      await tx.execute("insert into notes values ('first')");
      await tx.commit();
      await writing;
      const stored = await client.execute("select note from notes order by rowid");
      assert.deepEqual(stored.rows.map(({ note }) => note), ["first", "second"]);
    } finally {
      client.close();
    }
  });
});
