import { it } from "node:test";
import { assertPassesSanitizers } from "../../suite/sanitized.ts";

it("a closed outbox passes Deno's test sanitizers", async () => {
  await assertPassesSanitizers(new URL("./sanitized_storages.ts", import.meta.url));
});
