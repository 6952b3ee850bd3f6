/** Tells the tables of tests from those that an application uses, which `resetOutbox` must not empty. */
import type { OutboxSetup } from "../core.ts";
import { liveWorkers } from "../operations/monitor/workers.ts";
import { CONSUMES, isOfTest, TEST_PREFIX } from "../announcing/declarations.ts";
import { isProfile, type Profile } from "../storage/contract/applications.ts";
import { INTAKE_KEY } from "../storage/contract/intake.ts";
import { applicationQueries } from "../storage/sql/queries/applications.ts";
import { testQueries } from "./queries.ts";
import type { Backend } from "../storage/contract/backend.ts";

/** The kind of the declaration that each reset leaves. */
const RESET = "reset";
const TEST_ADDRESS = /_test(\.\w+)?$/;
const IN_MEMORY_ADDRESS = /:memory\b/;

/**
 * Returns the evidence that something other than a test uses the tables, or undefined if there is none.
 *
 * Release 0.9.0 and SQL do not record whether they run in a test. The address decides about their rows, but never
 * outweighs a process that is known to be no test.
 */
export async function findOtherUse(storage: Backend): Promise<string | undefined> {
  const { address } = storage;
  const worker = (await liveWorkers(storage, undefined)).find(({ isOfTest }) => !isOfTest);
  if (worker !== undefined) return `the ${worker.kind} ${worker.worker} is running there`;

  const declarations = await storage.queries(applicationQueries).declarations();
  const isForTests = TEST_ADDRESS.test(address) || IN_MEMORY_ADDRESS.test(address);
  const wasReset = declarations.some(({ kind }) => kind === RESET);
  // A reset by release 0.9.0 deletes that record, so beside it, a profile of that release is not from its tests.
  const mayBeFromOldTests = (definition: string): boolean =>
    isForTests && !wasReset && !(JSON.parse(definition) as Profile).isOutsideTest;
  const profile = declarations.find((one) => isProfile(one) && !isOfTest(one) && !mayBeFromOldTests(one.definition));
  if (profile !== undefined) {
    const action = profile.kind === "fires" ? "fired" : "delivered";
    return `app "${profile.app}" has ${action} events there outside a test`;
  }
  if (declarations.some(({ kind }) => kind === CONSUMES)) return "a consumer has run there outside a test";
  // An application that fires from SQL has a relay, whose profile was looked for above.
  if (isForTests || wasReset) return undefined;

  // A test's profile explains stored events, but not these. The test may have gone on after a refusal.
  if (
    await storage.queries(testQueries).hasRows("inbox") ||
    await storage.queries(testQueries).hasRows("dead_messages")
  ) {
    return "they hold a consumer's messages";
  }
  const announcements = await storage.queries(applicationQueries).lastAnnouncements("background");
  if (announcements.some(({ app }) => app === INTAKE_KEY)) return "events were fired there from SQL";
  const isUnexplained = !declarations.some(isOfTest) && await storage.queries(testQueries).hasRows("events");
  return isUnexplained ? "they hold events that no test has fired" : undefined;
}

/** Records that tests have emptied the tables, so that what they store from SQL or consume counts as theirs. */
export async function recordTestUse({ storage, identity, clock }: OutboxSetup): Promise<void> {
  await storage.queries(applicationQueries).declare(identity.app, [{
    kind: RESET,
    name: TEST_PREFIX,
    definition: "{}",
  }], clock.now());
}
