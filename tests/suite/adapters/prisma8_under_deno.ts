import { it } from "node:test";
import { runtimePath, startExecutable } from "../../support/processes.ts";
import { ormsFolder } from "./fixture.ts";
import { assertSucceeds } from "./guide.ts";

/** Repeats Prisma 8's tests in a child process, because Deno finds the ORMs only with their folder's configuration. */
export function prisma8UnderDeno(): void {
  it("Prisma 8 passes the same tests under Deno", { timeout: 240_000 }, async () => {
    const args = ["test", "-A", "--no-check", "run_prisma8.ts"];
    await assertSucceeds(startExecutable(runtimePath("deno"), { cwd: ormsFolder, args }));
  });
}
