// The probe's reaction to failures that a real pooler cannot be made to have. The rest is in tests/brokers/pgbouncer.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { probePooler, type Verdict } from "../../../src/storage/postgres/connection/pooler_probe.ts";
import type { Client, Statement } from "../../../src/storage/postgres/drivers/client.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";

const failure = (code: string): Error => Object.assign(new Error(code), { code });

/** Probes a pooler that keeps statements. `onRun` may throw, or return the label of another statement to run. */
async function probe(onRun: (isPrepared: boolean, turn: number) => string | void): Promise<Verdict> {
  let [connections, turns] = [0, 0];
  const open = (): Client<unknown> => {
    connections++;
    return {
      run: ({ name, text }: Statement, _: unknown, isPrepared: boolean) =>
        Promise.resolve().then(() => [[name, onRun(isPrepared, isPrepared ? ++turns : 0) ?? /'(\d)'/.exec(text)?.[1]]]),
      end: () => Promise.resolve(void connections--),
    } as unknown as Client<unknown>;
  };
  try {
    return await probePooler({ open, reusesStatementNames: true, deadlineMs: HANG_LIMIT_MS });
  } finally {
    assert.equal(connections, 0);
  }
}

describe("the probe of a pooler's prepared statements", () => {
  it("notices another connection's statement, even in its last turn", async () => {
    assert.equal(await probe(() => {}), "kept");
    assert.equal(await probe((_, turn) => turn === 16 ? "1" : undefined), "lost");
  });

  it("starts again if it loses a connection once", async () => {
    const verdict = await probe((_, turn) => {
      if (turn === 5) throw failure("ECONNRESET");
    });
    assert.equal(verdict, "kept");
  });

  it("blames a pooler that refuses, or disconnects at, every prepared statement", async () => {
    for (const code of ["XX000", "08P01"]) {
      const verdict = await probe((isPrepared) => {
        if (isPrepared) throw failure(code);
      });
      assert.equal(verdict, "lost");
    }
  });

  it("has no verdict during an outage", async () => {
    await assert.rejects(
      probe(() => {
        throw failure("ECONNREFUSED");
      }),
      { code: "ECONNREFUSED" },
    );
  });
});
