/** Tells the tables of tests from those that an application uses, which `resetOutbox` must not empty. */
import type { Core } from "../core.ts";
import { liveWorkers } from "../operations/monitor/workers.ts";
import { isOfTest, TEST_PREFIX } from "../operations/shared/declarations.ts";
import { isProfile } from "../storage/contract/applications.ts";

/** A database or schema whose name says that it is for tests, so that even their child processes may use it. */
const TEST_ADDRESS = /_test(\.\w+)?$/;
const IN_MEMORY_ADDRESS = /:memory\b/;

/** Returns the evidence that something other than a test uses the tables, or undefined if there is none. */
export async function findOtherUse(core: Core): Promise<string | undefined> {
  const { address, applications } = core.storage;
  if (TEST_ADDRESS.test(address)) return undefined;
  const declarations = await applications.declarations();
  const profile = declarations.find((one) => isProfile(one) && !isOfTest(one));
  if (profile !== undefined) {
    const action = profile.kind === "fires" ? "fired" : "delivered";
    return `app "${profile.app}" has ${action} events there outside a test`;
  }
  // Consumers record no profile.
  const consumer = (await liveWorkers(core, undefined)).find(({ kind }) => kind === "consumer");
  if (consumer !== undefined) return `the consumer ${consumer.worker} is running there`;
  if (declarations.some(isOfTest) || IN_MEMORY_ADDRESS.test(address)) return undefined;
  return await applications.hasEventsOrMessages() ? "they hold events or messages that no test has stored" : undefined;
}

/** Records that tests use the emptied tables, because a test that only consumes leaves no such record itself. */
export async function recordTestUse({ storage, identity, clock }: Core): Promise<void> {
  if (TEST_ADDRESS.test(storage.address)) return;
  await storage.applications.declare(
    identity.app,
    [{ kind: "reset", name: TEST_PREFIX, definition: "{}" }],
    clock.now(),
  );
}
