import assert from "node:assert/strict";
import { commandHost } from "../support/cli/command.ts";

/** Checks that no command takes the default tables by accident, on a database without any of owed's. */
export async function assertKeepsToExistingTables(url: string, variable: string, standard: string): Promise<void> {
  await using shop = commandHost({ DATABASE_URL: url, [variable]: "shop_" });
  await using forgetful = commandHost({ DATABASE_URL: url });
  await using billing = commandHost({ DATABASE_URL: url, [variable]: standard });
  assert.match((await shop.relay(["migrate"])).stdout, /^Applied migration 1 /);

  for (const command of ["migrate", "status"]) {
    const { code, stderr } = await forgetful.relay([command]);
    assert.match(stderr, new RegExp(`Cannot choose tables: .* set ${variable}=shop_, .* ${variable}=${standard}$`));
    assert.equal(code, 2);
  }

  assert.match((await billing.relay(["migrate"])).stdout, /^Applied migration 1 /);
  assert.match((await forgetful.relay(["migrate"])).stdout, /^Nothing to apply/);
  assert.equal((await forgetful.relay(["status"])).code, 0);
}
