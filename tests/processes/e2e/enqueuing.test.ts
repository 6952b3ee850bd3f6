import assert from "node:assert/strict";
import { it } from "node:test";
import { startProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { kinds, openDeployment } from "./deployment.ts";

for (const kind of kinds) {
  it(`a process that only fires exits by itself on ${kind}`, async () => {
    await using here = await openDeployment(kind);
    await using shop = startProcess(new URL("./enqueuer.ts", import.meta.url), { env: { DATABASE_URL: here.url } });
    await shop.line("fired");
    let code: number | null | undefined;
    shop.exited.then((exit) => code = exit.code);
    await waitFor(() => code !== undefined, { what: "the process to end" });
    assert.equal(code, 0, shop.stderr.join("\n"));
    assert.equal((await here.rows("reserve")).length, 1);
  });
}
