import assert from "node:assert/strict";
import { fire, joinTransaction } from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, rejection } from "../given.ts";
import { onOrder, order, StockReserved } from "../samples.ts";

function watched(given: Given, veto?: Error) {
  const ran: string[] = [];
  const storage = given.changed({ wake: () => Promise.resolve(void ran.push("wake")) });
  const outbox = given.outbox([
    onOrder("eager", ({ orderId }) => ran.push(`eager ${orderId}`), { eager: true }),
    onOrder("after", ({ orderId }) => ran.push(`after ${orderId}`), { mode: "on-commit" }),
    onOrder("inline", () => {
      if (veto) throw veto;
    }, { mode: "inline" }),
  ], { storage, events: [StockReserved] });
  return { outbox, ran };
}

const undo = new Error("undo");

/** Ends a joined transaction with each statement at this position, and expects an error. */
async function rejectsEarlyEnd(given: Given, position: "before join" | "before fire" | "after fire"): Promise<void> {
  const { outbox } = watched(given);
  for (const end of ["commit", "rollback"]) {
    await given.database.clear();
    const joined = outbox.joining((join) =>
      given.database.begin(async (client) => {
        if (position === "before join") await given.database.execute(client, end);
        const tx = join(client);
        if (position === "before fire") await given.database.execute(client, end);
        await fire(tx, order());
        if (position === "after fire") await given.database.execute(client, end);
        await given.note(client, "change");
      })
    );
    await assert.rejects(joined, /transaction/i, `${end} ${position}`);
    if (position !== "after fire") await given.nothing();
  }
}

export const joiningCases: Cases = {
  "a commit stores the events and runs their receivers": async (given) => {
    const { outbox, ran } = watched(given);
    const id = await outbox.joining((join) =>
      given.database.begin(async (client) => {
        await given.note(client, "kept");
        const id = await fire(join(client), order());
        assert.deepEqual(ran, []);
        return id;
      })
    );
    assert.deepEqual((await given.events()).map((event) => event.id), [id]);
    assert.deepEqual(await given.notes(), ["kept"]);
    assert.deepEqual(ran, ["wake", "eager 1", "after 1"]);
    assert.deepEqual(await given.outcomes(), ["eager succeeded 1"]);
  },

  "a join from inside the transaction runs after-commit work once it commits": async (given) => {
    const { outbox, ran } = watched(given);
    await given.database.begin(async (client) => {
      await fire(joinTransaction(outbox, client), order(1));
      await outbox.joining((join) => fire(join(client), order(2)));
      await joinTransaction(outbox, client).savepoint((inner) => fire(inner, order(3)));
      assert.deepEqual(ran, []);
    });
    await waitFor(() => ran.includes("after 3"), { what: "the on-commit receivers" });
    assert.deepEqual(ran.slice(0, 4).sort(), ["eager 1", "eager 2", "eager 3", "wake"]);
    assert.deepEqual(ran.slice(4), ["after 1", "after 2", "after 3"]);
  },

  "joinTransaction runs nothing for a rolled-back transaction or savepoint": async (given) => {
    const { outbox, ran } = watched(given);
    await assert.rejects(
      given.database.begin(async (client) => {
        await fire(joinTransaction(outbox, client), order(1));
        throw undo;
      }),
      undo,
    );
    await given.database.begin(async (client) => {
      await given.database.execute(client, "savepoint mine");
      await fire(joinTransaction(outbox, client), order(2));
      await given.database.execute(client, "rollback to savepoint mine");
    });
    await given.database.begin((client) => fire(joinTransaction(outbox, client), order(3)));
    await waitFor(() => ran.includes("after 3"), { what: "the on-commit receiver" });
    assert.deepEqual(ran, ["wake", "eager 3", "after 3"]);
  },

  "a caught veto aborts the transaction of joinTransaction": async (given) => {
    const veto = new Error("veto");
    const { outbox } = watched(given, veto);
    let caught: unknown;
    const isConfirmed = await given.database.begin(async (client) => {
      await given.note(client, "undone");
      caught = await rejection(fire(joinTransaction(outbox, client), order()));
    }).then(() => true, () => false);
    assert.equal(isConfirmed, false);
    assert.equal(caught, veto);
    await given.nothing();
  },

  "joinTransaction of the outbox's own client belongs to that transaction": async (given) => {
    const { outbox, ran } = watched(given);
    await outbox.transaction((tx) => fire(joinTransaction(outbox, tx.client), order(1)));
    assert.deepEqual(ran, ["wake", "eager 1", "after 1"]);
  },

  "a caught veto in joinTransaction of the outbox's own client rolls back": async (given) => {
    const veto = new Error("veto");
    const { outbox } = watched(given, veto);
    const vetoed = outbox.transaction((tx) => fire(joinTransaction(outbox, tx.client), order()).catch(() => {}));
    assert.equal(await rejection(vetoed), veto);
    await given.nothing();
  },

  "a rollback stores and runs nothing": async (given) => {
    const { outbox, ran } = watched(given);
    await outbox.joining(async (join) => {
      const error = await rejection(given.database.begin(async (client) => {
        await fire(join(client), order());
        throw undo;
      }));
      assert.equal(error, undo);
    });
    await given.nothing();
    assert.deepEqual(ran, []);
  },

  "a COMMIT or ROLLBACK before the join rejects": (given) => rejectsEarlyEnd(given, "before join"),

  "an inner COMMIT or ROLLBACK rejects, before or after the fire": async (given) => {
    await rejectsEarlyEnd(given, "before fire");
    await rejectsEarlyEnd(given, "after fire");
  },

  "an inner COMMIT or ROLLBACK is refused in a transaction of the outbox": async (given) => {
    const { outbox } = watched(given);
    for (const text of ["begin", "commit", "rollback", "select 1; end"]) {
      const running = outbox.transaction(async (tx) => {
        await fire(tx, order());
        await given.database.execute(tx.client, text);
      });
      await assert.rejects(running, /Cannot run "\w+" in this transaction/);
    }
    await given.nothing();
  },

  "firing into the outbox or a bare client is refused, and the error points to join": async (given) => {
    const { outbox } = watched(given);
    for (const into of [() => outbox, (client: unknown) => client as never]) {
      const joined = outbox.joining((join) =>
        given.database.begin((client) => {
          join(client);
          return fire(into(client), order());
        })
      );
      await assert.rejects(joined, { name: "TypeError", message: /use fire\(join\(trx\), event\)/ });
    }
    await given.nothing();
  },

  "an error of the work passes through": async (given) => {
    const { outbox, ran } = watched(given);
    const error = await rejection(outbox.joining((join) =>
      given.database.begin(async (client) => {
        await fire(join(client), order());
        throw undo;
      })
    ));
    assert.equal(error, undo);
    assert.deepEqual(ran, []);
  },

  "only the committed one of two transactions counts": async (given) => {
    const { outbox, ran } = watched(given);
    await outbox.joining(async (join) => {
      await assert.rejects(
        given.database.begin(async (client) => {
          await fire(join(client), order(1));
          throw undo;
        }),
        undo,
      );
      await given.database.begin((client) => fire(join(client), order(2)));
    });
    assert.deepEqual((await given.events()).map(({ payload }) => JSON.parse(payload).orderId), [2]);
    assert.deepEqual(ran, ["wake", "eager 2", "after 2"]);
  },

  "a savepoint of the joined transaction leaves nothing when it is undone": async (given) => {
    const { outbox, ran } = watched(given);
    await outbox.joining((join) =>
      given.database.begin(async (client) => {
        const tx = join(client);
        await fire(tx, order(1));
        await assert.rejects(
          tx.savepoint(async (inner) => {
            await fire(inner, order(2));
            throw undo;
          }),
          undo,
        );
      })
    );
    assert.deepEqual((await given.events()).map(({ payload }) => JSON.parse(payload).orderId), [1]);
    assert.deepEqual(ran, ["wake", "eager 1", "after 1"]);
  },

  "a rolled-back savepoint unknown to the outbox leaves nothing": async (given) => {
    const { outbox, ran } = watched(given);
    await outbox.joining((join) =>
      given.database.begin(async (client) => {
        await given.database.execute(client, "savepoint mine");
        await fire(join(client), order());
        await given.database.execute(client, "rollback to savepoint mine");
        await given.note(client, "kept");
      })
    );
    assert.deepEqual(await given.events(), []);
    assert.deepEqual(await given.notes(), ["kept"]);
    assert.deepEqual(ran, []);
  },

  "a caught veto still aborts the joined transaction": async (given) => {
    const veto = new Error("veto");
    const { outbox, ran } = watched(given, veto);
    const error = await rejection(outbox.joining((join) =>
      given.database.begin(async (client) => {
        await given.note(client, "undone");
        assert.equal(await rejection(fire(join(client), order())), veto);
      }).catch(() => {}) // as code does that takes no notice
    ));
    assert.equal(error, veto);
    await given.nothing();
    assert.deepEqual(ran, []);
  },

  "a veto in a caller's savepoint keeps the surrounding work": async (given) => {
    const veto = new Error("veto");
    const { outbox, ran } = watched(given, veto);
    await outbox.joining((join) =>
      given.database.begin(async (client) => {
        const tx = join(client);
        await fire(tx, StockReserved({ orderId: 1 }));
        await given.note(client, "kept");
        // Only Postgres can fail a transaction up to a savepoint that the outbox does not know.
        if (given.dialect !== "postgres" || given.oneWriter) {
          assert.equal(await rejection(tx.savepoint((inner) => fire(inner, order()))), veto);
          return;
        }
        const own = client as { savepoint?: (work: (inner: unknown) => Promise<unknown>) => Promise<unknown> };
        if (own.savepoint) {
          assert.equal(await rejection(own.savepoint((inner) => fire(join(inner), order()))), veto);
          return;
        }
        await given.database.execute(client, "savepoint mine");
        assert.equal(await rejection(fire(tx, order())), veto);
        await given.database.execute(client, "rollback to savepoint mine");
      })
    );
    assert.deepEqual(await given.notes(), ["kept"]);
    assert.deepEqual((await given.events()).map(({ name }) => name), ["stock.reserved"]);
    assert.deepEqual(ran, []);
  },

  "a veto holds when no other event was stored": async (given) => {
    const veto = new Error("veto");
    const { outbox } = watched(given, veto);
    const error = await rejection(outbox.joining((join) =>
      given.database.begin(async (client) => {
        await fire(join(client), StockReserved({ orderId: 1 }));
        await assert.rejects(fire(join(client), order()), veto);
      }).catch(() => {})
    ));
    assert.equal(error, veto);
    await given.nothing();
  },

  "a refused payload leaves the foreign transaction usable": async (given) => {
    const { outbox } = watched(given);
    await outbox.joining((join) =>
      given.database.begin(async (client) => {
        await assert.rejects(fire(join(client), order(NaN)), { name: "PayloadRefused" });
        await given.note(client, "kept");
      })
    );
    assert.deepEqual(await given.notes(), ["kept"]);
    assert.deepEqual(await given.events(), []);
  },

  "firing after the foreign transaction has ended is refused": async (given) => {
    const { outbox } = watched(given);
    const tx = await outbox.joining((join) => given.database.begin((client) => Promise.resolve(join(client))));
    await assert.rejects(fire(tx, order()), /has ended/);
    await given.nothing();
  },

  "an unawaited fire is either in the transaction or rejected": async (given) => {
    const { outbox } = watched(given);
    for (const committed of [true, false]) {
      await given.database.clear();
      const joined = outbox.joining((join) =>
        given.database.begin((client) => {
          void fire(join(client), order());
          return committed ? Promise.resolve() : Promise.reject(undo);
        }).catch((error) => {
          if (error !== undo) throw error;
        })
      );
      const failed = await joined.then(() => false, () => true);
      const events = (await given.events()).length;
      assert.equal(events, committed && !failed ? 1 : 0, `committed: ${committed}, joining failed: ${failed}`);
    }
  },

  "only an open transaction can be joined": async (given) => {
    const { outbox } = watched(given);
    for (const wrong of [undefined, null, {}, given.database.client, given.storage]) {
      await assert.rejects(outbox.joining((join) => Promise.resolve(join(wrong))), TypeError);
    }
  },

  "returns the callback's result when nothing is fired": async (given) => {
    const { outbox, ran } = watched(given);
    assert.equal(await outbox.joining(() => Promise.resolve(7)), 7);
    assert.deepEqual(ran, []);
  },

  "a nested outbox transaction does not deadlock": async (given) => {
    const { outbox } = watched(given);
    const inside = outbox.joining(() => outbox.transaction((tx) => fire(tx, StockReserved({ orderId: 1 }))));
    if (given.oneWriter) assert.match((await rejection(inside)).message, /would wait for itself/);
    else await inside;
    assert.equal((await given.events()).length, given.oneWriter ? 0 : 1);
  },
};
